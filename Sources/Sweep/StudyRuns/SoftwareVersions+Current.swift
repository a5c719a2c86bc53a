import COneDNN
import Foundation
import Kernels
import Processes
import Report
import SQLite
import ZeroMQ

extension SoftwareVersions {
  package static var current: SoftwareVersions {
    SoftwareVersions(
      heatsweep: CurrentExecutable.version, swift: swiftVersion, oneDNN: oneDNNVersion, zeroMQ: Context.libraryVersion,
      sqlite: Database.version, cpuModel: Processor.model)
  }

  /// The compiler's major and minor version.
  private static var swiftVersion: String {
    #if compiler(>=6.4)
      "6.4 or later"
    #elseif compiler(>=6.3)
      "6.3"
    #else
      "6.2"
    #endif
  }

  private static var oneDNNVersion: String {
    // A constant of the library, which must not be freed.
    guard let version = dnnl_version()?.pointee else { return "unknown" }
    return "\(version.major).\(version.minor).\(version.patch)"
  }
}
