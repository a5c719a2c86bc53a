import SQLite

extension StoreFormat {
  /// The replacements in the JSON of studies and trials. `startFrom` follows an arm's search space, and precedes its
  /// `sweep` if it has one.
  private static let changedKeys: KeyValuePairs<String, String> = [
    #""earlierStages":[],"#: "",
    #""omittedSearches":{},"#: "",
    #"]}]},"sweep":"#: #"]}]},"startFrom":[],"sweep":"#,
    #"]}]},"targetLayers":"#: #"]}]},"startFrom":[],"targetLayers":"#,
  ]

  static func migrateFromVersion3(_ database: Database) throws {
    try database.execute("UPDATE trial SET state = 'pending' WHERE state = 'other_shard'")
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
