import Foundation
import Processes
import TestKit
import Testing

/// The functions of `scripts/lib` that install something, choose suites, limit their time, and find their leftovers.
struct SetupScriptTests {
  /// Runs `require_test_packages` as `scripts/test` does, on a machine that lacks a package.
  private static let requirePackages = """
    source scripts/lib/setup.sh
    missing_packages() { echo munge; }
    administrator() { :; }
    install_packages() { echo "installed $*"; }
    asks_before_installing=yes
    require_test_packages "$integration_packages"
    """

  /// Returns the output and the errors of a script.
  private func run(_ script: String, _ arguments: String...) throws -> String {
    let process = Process()
    let output = Pipe()
    // The threads of the tests block signals, which their children would inherit.
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = ["--default-signal", "bash", "-euc", script, "test"] + arguments
    process.currentDirectoryURL = repositoryRoot
    process.standardInput = FileHandle.nullDevice
    process.standardOutput = output
    process.standardError = output
    try process.run()
    defer { process.waitUntilExit() }
    return String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
  }

  @Test func `leftovers of a run are found and removed, and those of others are not`() throws {
    let output = try run(
      """
      source scripts/lib/leftovers.sh
      run=$(mktemp -d)
      check_leftovers "$run" 0 && echo clean
      TEST_RUN=$run sleep 1001 >/dev/null 2>&1 &
      ours=$!
      TEST_RUN=$run-other sleep 1002 >/dev/null 2>&1 &
      other=$!
      until grep -qz 1001 "/proc/$ours/cmdline" && [[ $(<"/proc/$ours/comm") == sleep ]]; do sleep 0.01; done
      mkdir "$run/folder"
      check_leftovers "$run" 0 | sed "s/$ours/N/"
      exec 2>/dev/null
      remove_run "$run"
      wait $ours || test -e "$run" || echo removed
      kill -KILL $other && echo spared
      """)
    #expect(
      output == "clean\n\nThe tests have left behind:\nprocess N: sleep 1001 \ntemporary file folder\nremoved\nspared\n"
    )
  }

  @Test(arguments: [("0.08", 1), ("2.00", 1), ("8.00", 3)])
  func `limits count a second as the fraction of a core that a thread gets`(load: String, days: Int) throws {
    let output = try run(
      """
      source scripts/lib/limits.sh
      core_count=2 load_file=$(mktemp) days=0
      trap 'rm "$load_file"' EXIT
      echo "$1 0.00 0.00" >"$load_file"
      sleep() { :; }
      pass_day() { SECONDS=$((SECONDS + 86400)) days=$((days + 1)) && false; }
      wait_until 60000 pass_day || echo $days
      """, load)
    #expect(output == "\(days)\n")

    let loadPerCore = try #require(Double(load)) / 2
    var countdown = Countdown(.seconds(60_000))
    for day in 1...days {
      countdown.count(.seconds(86_400), loadPerCore: loadPerCore)
      #expect((countdown.remaining > .zero) == (day < days))
    }
  }

  @Test(arguments: ["exec sleep 1003", "while :; do :; done"])
  func `command keeps its exit code, and is ended at its limit if it hangs`(hang: String) throws {
    let output = try run(
      """
      source scripts/lib/limits.sh
      run_with_limit 1000 true && run_with_limit 1000 --foreground sh -c 'exit 3' || echo $?
      started=$(mktemp)
      trap 'rm "$started"' EXIT
      # Days pass once the command hangs and `timeout` waits for it. Before that, `timeout` passes on no signal.
      is_hanging() { [[ -s $started && $(<"/proc/$(<"$started")/stat") == *') S '* ]]; }
      is_input_closed() { is_hanging && SECONDS=$((SECONDS + 1000000)) && false; }
      run_with_limit 1000 sh -c 'echo $PPID >"$0"; '"$1" "$started" 2>/dev/null || echo $?
      """, hang)
    #expect(output == "3\n124\n")
  }

  @Test func `release has checksums and notes, and needs packages of its version`() throws {
    let version = CurrentExecutable.version
    let output = try run(
      """
      packages=$(mktemp -d)
      trap 'rm -r "$packages"' EXIT
      touch "$packages"/{heatsweep_$1_amd64.deb,heatsweep-$1-amd64.tar.gz,heatsweep-$1-py3-none-any.whl}
      scripts/lib/prepare-release.sh 0.0.1 "$packages" IMAGE || echo refused
      scripts/lib/prepare-release.sh "$1" "$packages" IMAGE
      cd "$packages" && sha256sum --check SHA256SUMS
      """, version)
    #expect(output.contains("set CurrentExecutable.version to that of the tag\nrefused\n"), "\(output)")
    #expect(output.contains("--image IMAGE") && !output.contains("# Changelog"), "\(output)")
    #expect(output.matches(of: /: OK\n/).count == 3, "\(output)")
  }

  @Test func `each suite is of one kind, except those on all devices`() throws {
    let output = try run(
      """
      source scripts/lib/suites.sh
      for kind in heatsweep integration; do
        printf '%s\\n' "$@" | suites_of_kind $kind | group_suites
        echo
      done
      """, "AttributionTests.ArchitectureTests", "AttributionTests.DeviceCheckTests",
      "AttributionTests.PyTorchCheckTests", "heatsweepTests.ArchitectureTests",
      "heatsweepTests.EndToEndTests/SlurmTests")
    let expected = """
      AttributionTests ^AttributionTests[.](ArchitectureTests|DeviceCheckTests)/
      heatsweepTests ^heatsweepTests[.](ArchitectureTests)/

      AttributionTests ^AttributionTests[.](ArchitectureTests|PyTorchCheckTests)/
      heatsweepTests.EndToEndTests/SlurmTests ^heatsweepTests[.](EndToEndTests/SlurmTests)/


      """
    #expect(output == expected)
  }

  @Test func `without a terminal, packages are named and installed`() throws {
    #expect(try run(Self.requirePackages) == "About to install as root, with apt-get: munge\ninstalled munge\n")
  }

  @Test(arguments: [("y", true), ("n", false), ("", false)])
  func `on a terminal, packages are installed only if the user agrees`(answer: String, isInstalled: Bool) throws {
    // `script` runs a command on a terminal of its own.
    let onTerminal = #"echo "$1" | SHELL=/bin/bash script --quiet --command "$2" /dev/null"#
    let output = try run(onTerminal, answer, Self.requirePackages)
    #expect(output.contains("Install them?"))
    #expect(output.contains("installed munge") == isInstalled)
    #expect(output.contains("Some tests will be skipped") == !isInstalled)
  }
}
