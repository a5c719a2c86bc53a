import SQLite

extension StoreFormat {
  /// The features of heatsweep 3.0 that were removed, each with the rows that a store has if it uses the feature.
  private static let removedFeatures: KeyValuePairs<String, String> = [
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

  /// The replacements in the JSON of studies and trials. They keep the keys sorted, so that an unchanged study file
  /// gives the stored bytes: `startFrom` follows an arm's search space, and precedes its `sweep` if it has one.
  private static let changedKeys: KeyValuePairs<String, String> = [
    #""earlierStages":[],"#: "",
    #""omittedSearches":{},"#: "",
    #"]}]},"sweep":"#: #"]}]},"startFrom":[],"sweep":"#,
    #"]}]},"targetLayers":"#: #"]}]},"startFrom":[],"targetLayers":"#,
  ]

  private static func study(with json: String) -> String {
    "study WHERE instr(CAST(resolved AS TEXT), '\(json)')"
  }

  /// Migrates a store of heatsweep 3.0.
  /// - Throws: `RemovedFeature`.
  static func migrateFromVersion3(_ database: Database) throws {
    for (name, rows) in removedFeatures where try database.value("SELECT EXISTS (SELECT 1 FROM \(rows))") == 1 {
      throw RemovedFeature(name)
    }
    for (table, column) in [("study", "resolved"), ("trial", "payload")] {
      for (old, new) in changedKeys {
        try database.execute(
          "UPDATE \(table) SET \(column) = CAST(replace(CAST(\(column) AS TEXT), ?, ?) AS BLOB)", [old, new])
      }
    }
    // The attempts that have delivered a result or were lost. IDs are used, since edits renumber the trials.
    try database.execute(
      """
      CREATE TABLE attempt (
        trial TEXT, number INTEGER, host TEXT NOT NULL, is_lost INTEGER NOT NULL, UNIQUE (trial, number)) STRICT;
      INSERT INTO attempt SELECT id, attempt, 'not recorded by 3.0', 0 FROM result JOIN trial ON result.trial = number
      """)
  }
}
