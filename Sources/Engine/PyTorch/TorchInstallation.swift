import Files
import Foundation
import Processes

/// A PyTorch that a Python interpreter can import.
package struct TorchInstallation: Codable, Sendable, Equatable {
  package struct GPU: Codable, Sendable, Equatable {
    package let type: DeviceType
    package let index: Int

    /// Identifies the GPU in all processes.
    package let id: String

    /// The name of the GPU, such as `NVIDIA GeForce RTX 4090`.
    package let name: String

    /// The memory of the GPU in bytes.
    package let totalMemory: Int

    /// The memory that is not in use, in bytes; 0 if PyTorch cannot compute on the GPU.
    package let freeMemory: Int

    /// Whether the GPU computes in bfloat16 without emulation, as NVIDIA's do from compute capability 8 on.
    package private(set) var hasBFloat16 = false

    package init(type: DeviceType, index: Int, id: String, name: String, totalMemory: Int, freeMemory: Int) {
      self.type = type
      self.index = index
      self.id = id
      self.name = name
      self.totalMemory = totalMemory
      self.freeMemory = freeMemory
    }
  }

  /// The version of PyTorch, such as `2.13.0+cu126`.
  package let version: String

  /// The directory that contains `libtorch.so`.
  package let libraryDirectory: String

  /// The libraries that `import torch` loads by their paths, in that order. It looks for NVIDIA's in all of `sys.path`,
  /// whereas the loader finds only those that are installed beside PyTorch.
  package var preloadedLibraries: [String] = []

  package let supportsGPUs: Bool
  package internal(set) var gpus: [GPU]

  /// The reason why a GPU cannot be used, if any.
  package private(set) var problem: String?

  package init(version: String, libraryDirectory: String, supportsGPUs: Bool = false, gpus: [GPU] = []) {
    self.version = version
    self.libraryDirectory = libraryDirectory
    self.supportsGPUs = supportsGPUs
    self.gpus = gpus
  }

  /// Asks a Python interpreter, a path or a command, for its PyTorch, which takes a few seconds.
  package init(python: String = "python3") throws {
    let process = try PipedProcess([python, "-c", Self.script])
    process.wait()
    // A script that activates an environment may print lines of its own before.
    let answer = process.outputText.split(separator: "\n").last ?? ""
    guard let installation = try? JSONDecoder().decode(Self.self, from: Data(answer.utf8)) else {
      let lines = process.errorText.split(separator: "\n")
      let reason = lines.last { $0.contains("Error: ") } ?? lines.last ?? "no answer"
      throw HeatsweepError("\(python) cannot import PyTorch: \(reason)")
    }
    self = installation
  }

  private static let script = """
    import contextlib, json, os, sys
    loaded = []
    sys.addaudithook(lambda event, values: loaded.append(str(values[0])) if event == "ctypes.dlopen" else None)
    import torch
    preloaded = [path for path in loaded if os.path.isabs(path)]
    gpus, problem = [], None
    device = torch.accelerator.current_accelerator() if hasattr(torch, "accelerator") else None
    for index in range(max(torch.accelerator.device_count(), 1) if device else 0):
        free = total = 0
        has_bfloat16 = False
        try:
            # Fails with the reason if the GPU or its driver cannot be used.
            torch.ones(1, device=f"{device.type}:{index}").add(1).item()
            free, total = torch.get_device_module(device).mem_get_info(index)
        except Exception as error:
            problem = str(error).partition("\\n")[0].partition(". ")[0]
        with contextlib.suppress(Exception):
            module = torch.get_device_module(device)
            # PyTorch affirms it for all of AMD's GPUs, although Vega and RDNA 1 and 2 have no such instructions.
            architecture = getattr(module.get_device_properties(index), "gcnArchName", "")
            if not architecture.startswith(("gfx900", "gfx906", "gfx10")):
                with module.device(index):
                    has_bfloat16 = bool(module.is_bf16_supported(including_emulation=False))
        with contextlib.suppress(Exception):
            module = torch.get_device_module(device)
            identifier = str(getattr(module.get_device_properties(index), "uuid", f"{device.type}-{index}"))
            gpus.append({"type": device.type, "index": index, "id": identifier, "name": module.get_device_name(index),
                         "totalMemory": total, "freeMemory": free, "hasBFloat16": has_bfloat16})
    print()
    print(json.dumps({"version": torch.__version__, "libraryDirectory": os.path.dirname(torch.__file__) + "/lib",
                      "preloadedLibraries": preloaded, "supportsGPUs": device is not None, "gpus": gpus,
                      "problem": problem}))
    """
}
