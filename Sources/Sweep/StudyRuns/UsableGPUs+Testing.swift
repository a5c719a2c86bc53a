import Cluster
import Documents
import Processes
import PyTorch

extension UsableGPUs {
  /// Tests the GPUs of this machine in another process. Takes no time if there are none.
  package static func find(python: String) throws -> UsableGPUs {
    do throws(GPUProbe.Failure) {
      try GPUProbe.requireGPU()
    } catch {
      return UsableGPUs(error)
    }
    let process = try PipedProcess(command(program: CurrentExecutable.path, python: python))
    let status = process.wait()
    return UsableGPUs(output: process.outputText, status: status)
  }

  /// Tests the GPUs in this process. Those with workers of this user have passed the test, and may have no memory left.
  package static func test(python: String) -> UsableGPUs {
    let slots = GPUSlots()
    let torch: TorchInstallation
    do throws(GPUProbe.Failure) {
      torch = try GPUProbe.run(python: python, isOwn: slots.hasWorkers)
    } catch {
      return UsableGPUs(error)
    }
    var names: [String] = []
    var problems: [String] = []
    for gpu in torch.gpus {
      do {
        if !slots.hasWorkers(on: gpu) { _ = try TorchDevice(testing: gpu, of: torch) }
        names.append(gpu.name)
      } catch {
        problems.append("\(gpu.name) does not work: \(error); see 'heatsweep doctor'")
      }
    }
    if let problem = torch.problem, !problem.contains("out of memory") {
      problems.append("a GPU does not work: \(problem)")
    }
    let working = "\(names.count.counted("GPU")) with PyTorch \(torch.version): \(names.joined(separator: ", "))"
    let clauses = (names.isEmpty ? [] : [working]) + problems.prefix(1)
    return UsableGPUs(count: names.count, description: clauses.joined(separator: "; "), hasProblem: !problems.isEmpty)
  }

  private init(_ failure: GPUProbe.Failure) {
    self.init(count: 0, description: failure.line, hasProblem: failure != .noGPU)
  }
}
