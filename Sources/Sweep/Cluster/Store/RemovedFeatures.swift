import Files
import Processes
import SQLite

/// The features of heatsweep 3.0 that a stored study uses, and that later versions lack. Such a study is read with all
/// its results. Its store is never written, so that 3.0 can still continue it.
package struct RemovedFeatures: Sendable {
  /// Each feature as a phrase that follows "uses", with the rows that a store has if it uses the feature.
  private static let all: KeyValuePairs<String, String> = [
    "`--shard`": "trial WHERE state = 'other_shard'",
    "a search that was refined in place": study(with: #""earlierStages":[{"#),
    "the loss `hint`": study(with: #""type":"hint""#),
    "the loss `mask`": study(with: #""type":"mask""#),
    "the loss `right_reasons_map`": study(with: #""type":"right_reasons_map""#),
    "the loss `cdep`": study(with: #""type":"cdep""#),
    "the demo with decoys": study(with: #""generated":{"_0":{"decoys":"#),
    "the demo with solar cells": study(with: #""generated":{"_0":{"solarCells":"#),
    "comparisons that were added after their results": #"study WHERE instr(CAST(plan AS TEXT), '"lateAddition":')"#,
    "an arm that was removed after its results": """
    study, json_tree(CAST(plan AS TEXT), '$.entries') AS name
    WHERE name.key IN ('arm', 'reference') AND NOT instr(CAST(resolved AS TEXT), '"name":' || json_quote(name.atom))
    """,
    "a minimum accuracy that was changed after the results": """
    study, json_each(CAST(plan AS TEXT), '$.criteria') AS old, json_each(CAST(resolved AS TEXT), '$.experiments') AS new
    WHERE old.key = json_extract(new.value, '$.name')
    AND json_extract(old.value, '$.minValidationAccuracy', '$.minSelectionAccuracy')
    != json_extract(new.value, '$.minValidationAccuracy', '$.minSelectionAccuracy')
    """,
    "an edit of `evaluation` or `data` that is still being applied": "result WHERE is_outdated = 2",
    "an edit of the metric by which its trials are ranked": """
    trial JOIN result ON result.trial = number, json_each(CAST(result.payload AS TEXT), '$.epochs')
    WHERE number < (SELECT trials FROM study)
    GROUP BY json_extract(CAST(trial.payload AS TEXT), '$.experiment.name')
    HAVING count(DISTINCT json_extract(value, '$.score.metric')) > 1
    """,
  ]

  private var names: [String] = []

  /// The file of the store, for messages.
  private var path = ""

  init() {}

  init(inVersion3 database: Database, at path: String) throws {
    names = try Self.all.filter { try database.value("SELECT EXISTS (SELECT 1 FROM \($0.value))") == 1 }.map(\.key)
    self.path = path
  }

  /// A phrase that follows "uses"; `nil` if there are none.
  package var text: String? { names.isEmpty ? nil : names.joined(separator: ", and ") }

  /// Throws `HeatsweepError` if there are any. Call it before anything in the output directory is changed.
  package func requireNone() throws {
    guard let text else { return }
    throw HeatsweepError(
      """
      \(path): the study uses \(text), which heatsweep \(CurrentExecutable.version) can read but not continue; \
      continue it with heatsweep 3.0, or run a new study with another --output
      """)
  }

  private static func study(with json: String) -> String {
    "study WHERE instr(CAST(resolved AS TEXT), '\(json)')"
  }
}
