import Foundation
import TestKit
import Testing

private let python = Python.withModules(
  "alembic", "ipykernel", "ipywidgets", "matplotlib", "mlflow", "nbclient", "pandas", "PIL", "tqdm", "wandb")

extension EndToEndTests {
  /// Runs the tests in `Tests/Fixtures/python`, which are written in Python since they are about its values and
  /// clients.
  @Suite(.integration(if: python != nil, "needs Python with pandas, Jupyter, MLflow and W&B"))
  struct PythonPackageTests {
    @Test(arguments: ["test_study", "test_notebook", "test_tracking"])
    func `tests of a Python module pass`(module: String) throws {
      let sandbox = try StudySandbox()
      let modules = ["scripts/python", "Tests/Fixtures/python"].map { repositoryRoot.appending(path: $0).path }
      let programs = ProgramRun.program.deletingLastPathComponent().path
      let environment = [
        "PYTHONPATH": modules.joined(separator: ":"),
        "PATH": "\(programs):\(ProcessInfo.processInfo.environment["PATH"] ?? "")",
        // Jupyter and Matplotlib leave files there.
        "HOME": sandbox.root.path,
      ]
      let run = try ProgramRun(
        ["-m", "unittest", "--buffer", module], in: sandbox.root, program: URL(filePath: try #require(python).path),
        environment: environment.merging(Python.bytecodeEnvironment) { $1 })
      #expect(try run.waitForExit() == 0, "\(run.errors)")
    }
  }
}
