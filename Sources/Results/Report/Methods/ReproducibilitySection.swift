import Documents
import Studies
import TrialResults

/// Everything needed to reproduce the results: study file, versions, commands.
struct ReproducibilitySection {
  let study: Study
  let studyText: String
  let records: [TrialRecord]
  let versions: SoftwareVersions
  let hosts: [(name: String, trials: Int, lostAttempts: Int)]

  var section: Section {
    let instructions: RichText =
      "To reproduce the results, save the study file below as " + .code("study.yaml") + " and run "
      + .code("heatsweep run study.yaml --output results") + ". With the same version and CPU type, "
      + .code("results.csv")
      + RichText(" is identical\(searchRemark.isEmpty ? " for any number of workers" : ""), except in the columns ")
      + .code("attempts") + ", " + .code("worker…")
      + " and " + .code("…_seconds") + ". To recreate this report, run " + .code("heatsweep report results") + "."
    return Section(
      id: "reproducibility", title: "Reproducibility: study file and versions", style: .collapsed,
      blocks: [.paragraph(instructions + RichText(searchRemark)), .table(versionTable)] + hostTable + [
        .heading("Study file"),
        // Comments are removed because they may name patients, as the comments in a drafted study file do.
        .preformatted(YAMLText.removingComments(from: studyText)),
      ])
  }

  /// A sentence on why a search cannot be reproduced from the study file alone; empty if everything can.
  private var searchRemark: String {
    guard study.experiments.flatMap(\.arms).contains(where: { $0.search.isAdaptive || $0.pruner != .none }) else {
      return ""
    }
    return
      " A Bayesian sampler or a pruner decides by the trials before, so that a search repeats only with one worker."
  }

  /// On Kubernetes, every pod is a host.
  private static let maxHostRows = 12

  /// The table of the hosts; empty for a single host that has lost nothing.
  private var hostTable: [Block] {
    guard hosts.count > 1 || hosts.contains(where: { $0.lostAttempts > 0 }) else { return [] }
    var rows = hosts.sorted { $0.trials + $0.lostAttempts > $1.trials + $1.lostAttempts }
    if rows.count > Self.maxHostRows {
      let rest = rows[(Self.maxHostRows - 1)...]
      let sums = (trials: rest.map(\.trials).reduce(0, +), lost: rest.map(\.lostAttempts).reduce(0, +))
      rows[rest.startIndex...] = [("\(rest.count) other hosts", sums.trials, sums.lost)]
    }
    let table = Table(
      caption: "Hosts, over all runs. An attempt is lost if it fails, or if a running coordinator loses its worker.",
      columns: [.text("host"), .number("trials"), .number("lost attempts")],
      rows: rows.map { [$0.name, String($0.trials), String($0.lostAttempts)].map { RichText($0) } })
    return [.table(table)]
  }

  private var versionTable: Table {
    let results = records.compactMap(\.result)
    let machines = results.compactMap(\.machine)
    let training = results.reduce(0) { $0 + $1.trainingSeconds }
    let evaluation = results.reduce(0) { $0 + $1.evaluationSeconds }
    let time = "\(training.formattedDuration) training, \(evaluation.formattedDuration) evaluation"
    let rows = [
      ("heatsweep", versions.heatsweep), ("Swift", versions.swift), ("oneDNN", versions.oneDNN),
      ("ZeroMQ", versions.zeroMQ), ("SQLite", versions.sqlite), ("CPU that created this report", versions.cpuModel),
      ("CPUs that ran trials", machines.map { "\($0.cpu), \($0.instructionSet)" }.uniqued().joined(separator: "; ")),
      ("GPUs that ran trials", machines.compactMap(\.gpu).uniqued().joined(separator: "; ")),
      ("builds that ran trials", machines.map(\.build).filter { !$0.isEmpty }.uniqued().joined(separator: "; ")),
      ("total time of all workers", results.isEmpty ? "" : time),
    ]
    return Table(
      caption: "Versions and times.", columns: [.text("item"), .text("value")],
      rows: rows.filter { !$0.1.isEmpty }.map { [RichText($0.0), RichText($0.1)] })
  }
}
