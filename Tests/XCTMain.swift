import Foundation
import Testing

/// Runs the tests. Without this file `swift build` would look for tests of XCTest, of which there are none, in an index
/// of all code that takes a sixth of the time that tests take to compile.
@main
struct TestRunner {
  static func main() async {
    // `swift test` calls once for each library.
    guard CommandLine.arguments.contains("swift-testing") else { exit(EXIT_SUCCESS) }
    await Testing.__swiftPMEntryPoint() as Never
  }
}
