import SQLite

extension StoreFormat {
  /// Migrates a store of heatsweep 5.0. The identities of its trials are computed from their settings from now on.
  static func migrateFromVersion5(_ database: Database) throws {
    try database.execute(
      """
      ALTER TABLE trial DROP COLUMN identity;
      UPDATE trial SET payload = CAST(json_remove(CAST(payload AS TEXT), '$.train.trial.alternativesDigest') AS BLOB)
      WHERE instr(CAST(payload AS TEXT), '{"train":') = 1
      """)
    for (table, column) in [("study", "resolved"), ("trial", "payload")] {
      try database.execute(
        """
        UPDATE \(table) SET \(column) = CAST(replace(CAST(\(column) AS TEXT), '"classificationLoss":"sigmoid_',
          '"classificationLoss":"normalized_sigmoid_') AS BLOB)
        """)
    }
  }
}
