import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// External tests on the hosts of a host file.
  @Suite struct DistributedEvaluatorTests {
    @Test func `launch tests on its hosts, and a stopped test is resumed`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}")
      try GeneratedScans().write(0..<24, to: sandbox.root.appending(path: "scans"))
      try GeneratedScans().write(100..<400, to: sandbox.root.appending(path: "new"))
      try sandbox.write(
        """
        name: scans
        evaluation: {methods: [hirescam], robustness: false}
        model: compact
        epochs: 1
        trials_per_arm: 2
        external: new/images.csv
        experiments: [{name: scans, data: {table: scans/images.csv}, arms: [{name: a}]}]
        """, to: "tiny.yaml")
      let launch = try sandbox.start(FakeHosts.arguments + ["--cache-limit", "0"], environment: environment)
      try eventually("a chunk is finished: \(launch.errors)") { launch.errors.contains("scans-chunk-0 done") }
      launch.signal(SIGINT)
      #expect(try launch.waitForExit() == 0)
      #expect(launch.errors.contains("the test was stopped") && !sandbox.exists("external.json"), "\(launch.errors)")
      #expect(try sandbox.succeed("list").output.contains(/\nscans-test +stopped +\d+\/19\s/))

      let test = try sandbox.start(
        ["test", "output", "new/images.csv", "--hosts", "hosts.yaml"], environment: environment)
      #expect(try test.waitForExit() == 0, "\(test.errors)")
      #expect(test.errors.contains(/scans-test: 19 trials, \d+ already finished/), "\(test.errors)")
      #expect(!test.errors.contains("scans-chunk-0 done"))
      let onHosts = sandbox.text("output/external.json")
      try sandbox.succeed("test", "output", "new/images.csv")
      let isEqual = onHosts == sandbox.text("output/external.json")
      #expect(isEqual && !onHosts.isEmpty)
      // The hosts have the environment of the sandbox, and so the same default cache.
      #expect(try !sandbox.hasCachedImages)
    }
  }
}
