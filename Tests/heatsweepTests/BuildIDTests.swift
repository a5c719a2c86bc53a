import Files
import Foundation
import Processes
import Testing

/// The digest by which coordinators and workers recognize their build.
struct BuildIDTests {
  @Test func `build ID is that of the linker`() throws {
    let readelf = try PipedProcess(["/usr/bin/env", "LC_ALL=C", "readelf", "--notes", ProgramRun.program.path])
    try #require(readelf.wait() == .exited(0), "\(readelf.errorText)")
    let expected = try #require(readelf.outputText.firstMatch(of: /Build ID: (\w+)/)).1
    #expect(try CurrentExecutable.buildID(of: ProgramRun.program.path) == expected)
  }

  /// The beginning of the program: within its header, and within its table of segments.
  @Test(arguments: [3, 40, 100]) func `file without a build ID is hashed`(length: Int) throws {
    let sandbox = try StudySandbox()
    let bytes = try Data(contentsOf: ProgramRun.program, options: .alwaysMapped).prefix(length)
    try bytes.write(to: sandbox.output)
    #expect(try CurrentExecutable.buildID(of: sandbox.output.path) == blake2b(bytes))
  }
}
