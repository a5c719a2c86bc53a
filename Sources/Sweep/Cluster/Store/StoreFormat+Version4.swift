import SQLite

extension StoreFormat {
  /// Migrates a store of heatsweep 4.0. Its datasets get no `rules`, so that they are prepared as before.
  static func migrateFromVersion4(_ database: Database) throws {}
}
