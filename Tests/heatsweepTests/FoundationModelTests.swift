import Foundation
import Networks
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// Transformers from a folder, and from an imitation of the Hugging Face Hub.
  @Suite struct FoundationModelTests {
    /// The hub prints its port, and each request with its token. It serves the tiny models of `NetworksTests`, which
    /// are gated for the owner `gated`, and redirects the weights to another host, as the real one does.
    private static let hub = #"""
      import http.server, json, pathlib, sys, threading
      troubles = {
          "busy": [(503,), (200, ("Content-Length", "9")), (429, ("Retry-After", "1")),
                   (429, ("RateLimit", '"resolvers";r=0;t=2'))],
          "closed": [(429, ("Retry-After", "86400"))],
      }
      class Handler(http.server.BaseHTTPRequestHandler):
          def do_GET(self):
              is_hub, token = self.server is hub, self.headers["Authorization"]
              print("hub" if is_hub else "storage", self.path, token, flush=True)
              _, owner, model, _, _, name = self.path.split("/")
              if is_hub and owner == "gated" and token != "Bearer hf_secret":
                  return self.send_error(401)
              if (owner, name) in [("broken", "preprocessor_config.json"), ("pickled", "model.safetensors")]:
                  return self.send_error(400 if owner == "broken" else 404)
              if owner == "limited" and token is None and is_hub:
                  return self.send_error(429)
              if owner in troubles and troubles[owner]:
                  status, *headers = troubles[owner].pop(0)
                  self.send_response(status)
                  for header in headers:
                      self.send_header(*header)
                  return self.end_headers()
              if is_hub and name == "model.safetensors":
                  self.send_response(302)
                  self.send_header("Location", f"http://localhost:{storage.server_port}{self.path}")
                  return self.end_headers()
              if name == "preprocessor_config.json":
                  data = json.dumps({"image_mean": [0.2, 0.4, 0.6], "image_std": 1, "rescale_factor": 2 / 255}).encode()
              else:
                  file = pathlib.Path(sys.argv[1], model, name)
                  data = b'{"model_type": "swin"}' if model == "swin" else file.read_bytes()
              self.send_response(200)
              self.end_headers()
              self.wfile.write(data)
      hub, storage = (http.server.HTTPServer(("127.0.0.1", 0), Handler) for _ in range(2))
      threading.Thread(target=storage.serve_forever, daemon=True).start()
      print(hub.server_port, flush=True)
      hub.serve_forever()
      """#

    private static let models = repositoryRoot.appending(path: "Tests/NetworksTests/Golden")
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try GeneratedScans().write(0..<40, to: sandbox.root.appending(path: "scans"))
    }

    private func writeStudy(model: String) throws {
      try sandbox.write(
        """
        name: scans
        model: \(model)
        trials_per_arm: 1
        evaluation: {methods: [hirescam], robustness: false}
        experiments: [{name: scans, data: {table: scans/images.csv, size: [32, 32]}}]
        arms:
          - {name: probe, trainable_layers: head, global_pool: token}
          - {name: tuned, trainable_layers: encoder.layer.1, epochs: 1, mitigation: recommended}
        """, to: "scans.yaml")
    }

    @Test func `transformer in a folder is trained, explained by occlusion, and exported with its pooling`() throws {
      try FileManager.default.copyItem(
        at: Self.models.appending(path: "tiny-vit"), to: sandbox.root.appending(path: "vit"))
      try writeStudy(model: "./vit")
      try sandbox.succeed("run", "scans.yaml", "--workers", "1", "--output", "output")
      let page = sandbox.text("output/report.html")
      #expect(page.contains("ViT (Dosovitskiy et al., 2021)"))
      #expect(page.components(separatedBy: ">occlusion").count - 1 == 2 * 4)

      let image = "scans/benign/patient0.png"
      let run = try sandbox.succeed("predict", "output", image, "--heatmaps", "maps", "--output", "both.csv")
      #expect(run.errors.contains("`--method hirescam`") && run.errors.contains("malignant is predicted above"))
      let names = try FileManager.default.contentsOfDirectory(atPath: sandbox.root.appending(path: "maps").path)
      #expect(names.count { $0.hasSuffix("-hierarchical_occlusion.npy") } == 1, "\(names)")
      #expect(try sandbox.rows("both.csv")[0]["hierarchical_occlusion"]?.hasSuffix("occlusion.png") == true)
      let fast = try sandbox.succeed("predict", "output", image, "--heatmaps", "fast", "--method", "hirescam")
      #expect(!fast.errors.contains("occlusion"))

      try sandbox.succeed("export", "output", "--arm", "probe", "--output", "probe.safetensors")
      let file = try Safetensors(contentsOf: sandbox.root.appending(path: "probe.safetensors"))
      #expect(file.metadata["global_pool"] == "token")
      try GeneratedScans().write(40..<48, to: sandbox.root.appending(path: "new"))
      try sandbox.succeed("export", "output", "--arm", "probe", "--output", "probe.heatsweep")
      try sandbox.succeed("test", "probe.heatsweep", "new/images.csv", "--region", "none")
      let audit = sandbox.text("heatsweep-audit-probe-images/report.html")
      #expect(audit.components(separatedBy: ">occlusion<").count - 1 >= 4)
      try writeStudy(model: "./missing")
      try expectSingleLineError(try sandbox.start(["check", "scans.yaml"]), ["model: no folder at"])
    }

    @Test func `occlusion keeps to its budget of four images, and is computed once`() throws {
      try FileManager.default.copyItem(
        at: Self.models.appending(path: "tiny-vit"), to: sandbox.root.appending(path: "vit"))
      try GeneratedScans(contrast: 0).write(0..<40, to: sandbox.root.appending(path: "noise"))
      try sandbox.runStudy(
        data: "table: noise/images.csv, size: [32, 32], split: {folds: 3}", arms: "{name: probe}",
        settings: "model: ./vit\ntrainable_layers: head\ntrials_per_arm: 1")
      #expect(sandbox.text("output/report.html").components(separatedBy: ">occlusion").count - 1 == 4)
      #expect(try StudyDirectory(sandbox.output).pendingOcclusions().isEmpty)
    }

    @Test(.enabled(if: Python.withModules("ssl") != nil, "needs Python"))
    func `download is repeated when the Hub says, and with the token if that lifts its limit`() throws {
      let python = URL(filePath: try #require(Python.withModules("ssl")).path)
      let hub = try ProgramRun(["-c", Self.hub, Self.models.path], in: sandbox.root, program: python)
      try eventually("the hub listens: \(hub.errors)") { hub.output.hasSuffix("\n") }
      let endpoint = "http://127.0.0.1:\(hub.output.dropLast())/"

      func fetch(_ owner: String, token: String = "") throws -> ProgramRun {
        let environment = ["HF_ENDPOINT": endpoint, "HF_HOME": sandbox.root.path, "HF_TOKEN": token, "no_proxy": "*"]
        return try sandbox.start(["fetch", "\(owner)/tiny-vit"], environment: environment)
      }

      let busy = try fetch("busy")
      #expect(try busy.waitForExit() == 0, "\(busy.errors)")
      #expect(busy.errors.matches(of: /trying again in (\d+) s/).map(\.1) == ["1", "2", "2", "3"], "\(busy.errors)")
      let limited = try fetch("limited", token: "hf_secret")
      #expect(try limited.waitForExit() == 0 && !limited.errors.contains("again"), "\(limited.errors)")
      try expectSingleLineError(try fetch("closed"), ["HTTP status 429", "try again later, or set HF_TOKEN"])
    }

    @Test(.enabled(if: Python.withModules("ssl") != nil, "needs Python"))
    func `token goes only to the Hub, for gated models, and is neither stored nor printed`() throws {
      let python = URL(filePath: try #require(Python.withModules("ssl")).path)
      let hub = try ProgramRun(["-c", Self.hub, Self.models.path], in: sandbox.root, program: python)
      try eventually("the hub listens: \(hub.errors)") { hub.output.hasSuffix("\n") }
      let environment = [
        "HF_ENDPOINT": "http://127.0.0.1:\(hub.output.dropLast())", "HF_HOME": sandbox.root.appending(path: "hf").path,
        "HF_TOKEN": "", "no_proxy": "*", "XDG_DATA_HOME": sandbox.root.appending(path: "data").path,
      ]
      func run(_ arguments: String...) throws -> ProgramRun { try sandbox.start(arguments, environment: environment) }

      try writeStudy(model: "gated/tiny-dinov2")
      try expectSingleLineError(try run("check", "scans.yaml"), ["gated", "HF_TOKEN"])
      try FileManager.default.createDirectory(at: sandbox.root.appending(path: "hf"), withIntermediateDirectories: true)
      try sandbox.write("hf_secret\n", to: "hf/token")
      let study = try run("run", "scans.yaml", "--workers", "1", "--output", "output")
      try #require(try study.waitForExit() == 0, "\(study.errors)")
      #expect(sandbox.text("output/report.html").contains("means 0.1, 0.2, 0.3 and the standard deviations 0.5"))
      #expect(try run("fetch", "open/tiny-vit").waitForExit() == 0)
      // A model that is stored without its normalization would later be trained with a wrong one.
      try expectSingleLineError(try run("fetch", "broken/tiny-vit"), ["cannot download", "preprocessor_config.json"])
      try expectSingleLineError(try run("fetch", "pickled/tiny-vit"), ["heatsweep-pth-to-safetensors"])
      try writeStudy(model: "open/swin")
      try expectSingleLineError(try run("check", "scans.yaml"), ["open/swin", "heatsweep-export-model"])

      let requests = hub.output.split(separator: "\n")
      #expect(requests.filter { $0.contains("hf_secret") }.allSatisfy { $0.hasPrefix("hub /gated/") }, "\(requests)")
      #expect(requests.contains("storage /gated/tiny-dinov2/resolve/main/model.safetensors None"))
      #expect(!hub.output.contains("swin/resolve/main/model.safetensors"))
      #expect(!(study.errors + study.output).contains("hf_secret"))
      for path in try FileManager.default.subpathsOfDirectory(atPath: sandbox.root.path) where path != "hf/token" {
        let data = try? Data(contentsOf: sandbox.root.appending(path: path))
        // The imitation's own output has the token.
        guard data != Data(hub.output.utf8) else { continue }
        #expect(data?.range(of: Data("hf_secret".utf8)) == nil, "\(path)")
      }
    }
  }
}
