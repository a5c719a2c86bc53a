import Documents
import Foundation
import Statistics
import TestKit
import Testing

/// The command `heatsweep compare`.
@Suite struct CompareCommandTests {
  struct Outcome {
    var status: Int32
    var output: String
    var errors: String
  }

  /// Runs `heatsweep compare` on a table.
  func run(_ text: String, _ arguments: [String]) throws -> Outcome {
    let folder = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: folder) }
    try Data(text.utf8).write(to: folder.appendingPathComponent("t.csv"))
    let process = Process()
    // The build directory contains both the program and the tests.
    process.executableURL = URL(fileURLWithPath: CommandLine.arguments[0]).deletingLastPathComponent()
      .appendingPathComponent("heatsweep")
    process.arguments = ["compare", "t.csv"] + arguments
    process.currentDirectoryURL = folder
    let output = folder.appendingPathComponent("output")
    let errors = folder.appendingPathComponent("errors")
    try process.run(output: output, errors: errors)
    process.waitUntilExit()
    return Outcome(
      status: process.terminationStatus, output: try String(contentsOf: output, encoding: .utf8),
      errors: try String(contentsOf: errors, encoding: .utf8))
  }

  func compare(_ text: String, _ arguments: String...) throws -> Outcome {
    try run(text, arguments)
  }

  private func comparisons(_ outcome: Outcome) throws -> [Comparison] {
    try JSONDecoder().decode([Comparison].self, from: Data(outcome.output.utf8))
  }

  static let twoArms =
    """
    arm,fraction,included
    cce,0.2,true
    heatmap,0.8,true
    cce,0.3,true
    heatmap,,true
    heatmap,0.9,true
    cce,9,false

    """

  @Test func `all statistics are available as JSON`() throws {
    let outcome = try compare(
      Self.twoArms, "--value", "fraction", "--group", "arm", "--where", "included=true", "--json")
    #expect(outcome.status == 0)
    let statistics = try compareGroups([0.2, 0.3], [0.8, 0.9])
    #expect(
      try comparisons(outcome) == [
        Comparison(experiment: nil, metric: "fraction", a: "cce", b: "heatmap", statistics: statistics)
      ])
    #expect(outcome.errors == "t.csv: skipped 1 of 5 rows due to empty cells\n")
  }

  @Test func `a comparison is an aligned row`() throws {
    let outcome = try compare(Self.twoArms, "--value", "fraction", "--where", "included=true")
    #expect(outcome.status == 0)
    // Too few values for a confidence interval.
    #expect(
      outcome.output == """
        a    b        n_a  n_b  median_a  median_b  shift       p  p_holm
        cce  heatmap    2    2      0.25      0.85    0.6  0.3333  0.3333

        """)
  }

  /// Two experiments, one of them without values of `y`; an excluded model; and incomplete pairs.
  static let results = """
    experiment,arm,included,match_id,x,y
    size,cce,true,p0,0.1,1
    size,cce,true,p1,0.2,2
    size,cce,false,p2,0.9,3
    size,heatmap,true,p0,0.5,1
    size,heatmap,true,p1,0.7,1
    size,heatmap,true,p2,0.8,1
    marker,cce,true,q0,0.3,
    marker,cce,true,q1,0.1,
    marker,heatmap,true,q0,0.2,
    marker,heatmap,true,q1,0.3,

    """

  @Test func `results.csv is compared by experiment, without excluded models`() throws {
    let both = try compare(Self.results, "--value", "x", "--group", "arm", "--json")
    let experiments = try comparisons(both)
    #expect(experiments.map(\.experiment) == ["size", "marker"])
    let size = experiments[0].statistics
    #expect(size.countA == 2 && size.countB == 3 && size.pairs == 2 && size.test == .signedRank)
    #expect(abs(try #require(size.shift) - 0.45) < 1e-12)
    // Options override the rules for studies.
    let byExperiment = try compare(
      Self.results, "--value", "x", "--group", "experiment", "--where", "included=true", "--where", "arm=cce", "--json")
    let others = try #require(try comparisons(byExperiment).first)
    #expect(others.a == "size" && others.statistics.countA == 2 && others.statistics.test == .mannWhitney)
  }

  @Test func `every value is compared, and the JSON has Holm's correction for all`() throws {
    let table = "arm,x,y\na,1,1\na,2,2\na,3,4\nb,4,3\nb,5,5\nb,6,6\n"
    let outcome = try compare(table, "--value", "x", "--value", "y", "--json")
    #expect(try comparisons(outcome).map(\.metric) == ["x", "y"])
    // The exact p-values are 0.1 and 0.2.
    let adjusted = outcome.output.matches(of: /"p_holm" ?: ?([0-9.]+)/).compactMap { Double($0.1) }
    #expect(adjusted.count == 2 && adjusted.allSatisfy { abs($0 - 0.2) < 1e-9 })
  }

  @Test func `experiment that cannot be compared is named with the reason`() throws {
    let outcome = try compare(Self.results + "lost,cce,false,r0,0.5,1\n", "--value", "y", "--json")
    #expect(try outcome.status == 0 && comparisons(outcome).map(\.experiment) == ["size"])
    #expect(
      outcome.errors == """
        warning: experiment lost is not compared: none of its rows in t.csv has included=true
        warning: experiment marker is not compared: t.csv: column "y": expected a number in group "cce", found only \
        empty cells

        """)
    let none = try compare(Self.results, "--value", "x", "--where", "arm=cce")
    #expect(none.status != 0 && none.errors.hasSuffix("Error: t.csv: no experiment can be compared by x\n"))
  }

  @Test(arguments: [
    ("marker,cce,true,q2,abc,\n", "column \"x\": expected a number, found \"abc\""),
    (
      "marker,cce,true,q1,0.5,\n", "column \"match_id\": expected unique match IDs in group \"cce\", found \"q1\" twice"
    ),
  ])
  func `invalid row in one of two experiments is an error`(row: String, message: String) throws {
    let outcome = try compare(Self.results + row, "--value", "x")
    #expect(outcome.status != 0 && outcome.output.isEmpty)
    #expect(outcome.errors == "Error: t.csv line 12: \(message)\n")
  }

  @Test func `duplicate pair in a group is an error`() throws {
    let outcome = try compare("g,x,k\na,1,p\na,2,p\nb,3,p\n", "--value", "x", "--group", "g", "--pair", "k")
    #expect(
      outcome.status != 0
        && outcome.errors
          == "Error: t.csv line 3: column \"k\": expected unique match IDs in group \"a\", found \"p\" twice\n"
    )
  }

  @Test func `p-value of matched pairs is independent of the unit`() throws {
    let percentages = [(94, 95), (98, 100), (94, 93), (94, 93), (87, 89), (84, 87), (95, 96), (96, 98)]
    for scale in [1.0, 100] {
      let rows = percentages.enumerated().map { index, pair in
        "plain,\(Double(pair.0) / scale),\(index)\nmitigated,\(Double(pair.1) / scale),\(index)\n"
      }
      let outcome = try compare(
        "arm,accuracy,pair\n" + rows.joined(), "--value", "accuracy", "--group", "arm", "--pair", "pair", "--json")
      #expect(try comparisons(outcome).map(\.statistics.p) == [22.0 / 256])
    }
  }

  /// Three groups of eight, of which the first and the last hardly differ.
  @Test func `all pairs of groups are compared, with Holm's correction`() throws {
    let text =
      "diet,x\n" + (1...8).map { "no_fat,\($0)\nfat,\($0 + 100)\nlow_fat,\(Double($0) + 0.5)\n" }.joined()
    let outcome = try compare(text, "--value", "x", "--group", "diet", "--format", "csv")
    let table = try CSVTable(parsing: Data(outcome.output.utf8), file: "output")

    func column(_ name: String) throws -> [String] {
      let index = try table.index(ofColumn: name)
      return table.rows.map { $0.cells[index] }
    }

    #expect(try column("a") == ["no_fat", "no_fat", "fat"] && column("b") == ["fat", "low_fat", "low_fat"])
    #expect(try column("median_a") == ["4.5", "4.5", "104.5"] && column("shift") == ["100.0", "0.5", "-99.5"])
    #expect(try column("experiment") == ["", "", ""] && column("pairs") == ["", "", ""])
    let p = try column("p").compactMap(Double.init)
    let adjusted = try column("p_holm").compactMap(Double.init)
    #expect(zip(adjusted, [3 * p[0], p[1], 3 * p[2]]).allSatisfy { abs($0 - $1) < 1e-12 })
    #expect(outcome.errors.isEmpty)
  }

  @Test func `missing column of groups is an error that names the option`() throws {
    let outcome = try compare("diet,x\na,1\nb,2\n", "--value", "x")
    #expect(outcome.status != 0)
    #expect(
      outcome.errors
        == "Error: t.csv: has no column `arm`; name the column that contains the groups with --group\n")
  }

  @Test func `invalid table is a one-line error`() throws {
    let cases: [(String, [String], String)] = [
      ("g,x\na,1\nb,abc\n", [], "t.csv line 3: column \"x\": expected a number, found \"abc\""),
      ("g,x\na,1\na,2\n", [], "t.csv: column \"g\": expected at least two groups, found only \"a\""),
      ("g,x\na,1\nb,\n", [], "t.csv: column \"x\": expected a number in group \"b\", found only empty cells"),
      ("g,y\na,1\nb,2\n", [], "t.csv: expected a column named \"x\", found \"g\", \"y\""),
      (
        "g,x_1\na,1\nb,2\n", ["--value", "x1"],
        "t.csv: expected a column named \"x1\", found none; did you mean `x_1`?"
      ),
    ]
    for (text, arguments, message) in cases {
      let outcome = try run(
        text, (arguments.contains("--value") ? [] : ["--value", "x"]) + ["--group", "g"] + arguments)
      #expect(outcome.status != 0)
      #expect(outcome.output.isEmpty)
      #expect(outcome.errors == "Error: \(message)\n")
    }
  }
}
