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
    try separateSettingsFromArms(in: database)
  }

  /// An arm was its first alternative, with the others and the search inside it. A trial had such an arm too.
  private static func separateSettingsFromArms(in database: Database) throws {
    func search(of arm: String) -> String {
      let keys = [("gridPoint", "sweep"), ("space", "searchSpace"), ("sampler", "sampler"), ("startFrom", "startFrom")]
      return "json_object(\(keys.map { "'\($0)', json_extract(\(arm), '$.\($1)')" }.joined(separator: ", ")))"
    }
    func settings(of arm: String) -> String {
      let keys = ["name", "sweep", "searchSpace", "sampler", "startFrom", "otherAlternatives", "earlierStages"]
      return "json_remove(\(arm), \(keys.map { "'$.\($0)'" }.joined(separator: ", ")))"
    }

    let own = "json_extract(CAST(payload AS TEXT), '$.train.trial.arm')"
    try database.execute(
      """
      UPDATE trial SET payload = CAST(json_set(json_remove(CAST(payload AS TEXT), '$.train.trial.arm'),
        '$.train.trial.armName', json_extract(\(own), '$.name'), '$.train.trial.search', \(search(of: own)),
        '$.train.trial.settings', \(settings(of: own))) AS BLOB)
      WHERE instr(CAST(payload AS TEXT), '{"train":') = 1
      """)
    func separated(_ arm: String) -> String {
      """
      json_object('name', json_extract(\(arm), '$.name'), 'search', \(search(of: arm)),
        'earlierStages', json_extract(\(arm), '$.earlierStages'),
        'alternatives', json((SELECT json_group_array(\(settings(of: "value")))
          FROM (SELECT \(arm) AS value UNION ALL SELECT value FROM json_each(\(arm), '$.otherAlternatives')))))
      """
    }
    // Each update writes the whole study, and so takes a whole list of arms, or the arm of an earlier stage. That comes
    // before the arm that contains it.
    let rows = try database.rows(
      """
      SELECT DISTINCT rtrim(path, '[0123456789]') AS place FROM study, json_tree(CAST(resolved AS TEXT))
      WHERE json_valid(CAST(resolved AS TEXT)) AND key = 'otherAlternatives' AND path NOT LIKE '%otherAlternatives%'
      ORDER BY length(place) DESC
      """)
    let json = "CAST(resolved AS TEXT)"
    for row in rows {
      let place: String = try row["place"]
      let value =
        place.hasSuffix(".arm")
        ? separated("json_extract(\(json), ?1)")
        : "json((SELECT json_group_array(\(separated("arm.value"))) FROM json_each(\(json), ?1) AS arm))"
      try database.execute("UPDATE study SET resolved = CAST(json_set(\(json), ?1, \(value)) AS BLOB)", [place])
    }
  }
}
