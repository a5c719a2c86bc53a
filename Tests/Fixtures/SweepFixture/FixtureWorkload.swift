import Cluster
import Coordination
import Files
import Foundation

/// Fails to answer any query, and rejects the result `garbage`.
struct FixtureWorkload: Workload {
  /// The coordinator serves the bytes, and does not open the file.
  func data(named name: String) throws -> (bytes: Data, path: String?)? {
    // Data whose name is a path is prepared until that file exists.
    while name.hasPrefix("/"), !FileManager.default.fileExists(atPath: name) {
      usleep(10_000)
    }
    return name == "images" || name.hasPrefix("/") ? (Data("pixels".utf8), "/cache/images") : nil
  }

  func answer(to query: String, ofTrial number: Int) throws -> QueryAnswer? {
    throw HeatsweepError("cannot store the result of the query '\(query)' of t\(number): no space left")
  }

  func rejectionReason(of report: ResultReport, files: URL?) -> String? {
    report.payload == Data("garbage".utf8) ? "it is garbage" : nil
  }
}
