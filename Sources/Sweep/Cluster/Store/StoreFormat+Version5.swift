import SQLite

extension StoreFormat {
  /// Migrates a store of heatsweep 5.0. The identities of its trials are computed from their settings from now on.
  /// The study continues without mixed precision. The stores of external tests have neither a study nor such trials.
  static func migrateFromVersion5(_ database: Database) throws {
    try database.execute(
      """
      ALTER TABLE trial ADD COLUMN former_identity TEXT;
      UPDATE trial SET former_identity = identity;
      ALTER TABLE trial DROP COLUMN identity;
      UPDATE study SET resolved = CAST(json_set(CAST(resolved AS TEXT),
        '$.allowsMixedPrecision', json('false')) AS BLOB)
      WHERE json_valid(CAST(resolved AS TEXT));
      UPDATE trial SET payload = CAST(json_set(json_remove(CAST(payload AS TEXT), '$.train.trial.alternativesDigest'),
        '$.train.trial.allowsMixedPrecision', json('false')) AS BLOB)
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
