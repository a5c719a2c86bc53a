import Coordination
import Files
import Processes
import SQLite

/// The versions of a study's store, and the migrations between them.
///
/// A reader migrates a copy in memory. It therefore needs no permission to write, and never locks out the program that
/// began the study. Only a writer migrates the file, in one transaction. The version says nothing about how models are
/// trained; see `TrainingVersion`.
package struct StoreFormat: Sendable {
  /// Changes the tables, or the JSON in them, from one version to the next. It need not update checksums or the
  /// fingerprint, and must also accept empty tables, since a new store goes through all migrations.
  package typealias Migration = @Sendable (Database) throws -> Void

  /// The format that this program writes. To change a table or a stored type, append a migration.
  package static let current = StoreFormat(
    firstVersion: 300, migrations: [migrateFromVersion3, migrateFromVersion4, migrateFromVersion5])

  /// The oldest version that is read, whose tables are `StoreSchema.tables`.
  package let firstVersion: Int

  package let migrations: [Migration]

  package init(firstVersion: Int, migrations: [Migration]) {
    self.firstVersion = firstVersion
    self.migrations = migrations
  }

  package var version: Int { firstVersion + migrations.count }

  func create(in database: Database) throws {
    try createTables(ofVersion: version, in: database)
    try database.execute("PRAGMA user_version = \(version)")
  }

  /// Calls `body` with a consistent snapshot of a store in this format, without changing the store.
  /// - Parameters:
  ///   - file: the store, or a copy of it.
  ///   - path: the store, for messages.
  /// - Throws: `Database.Failure` if the store is damaged, `HeatsweepError` if its version is unknown.
  func read<Value>(
    _ file: String, at path: String, _ body: (Database, RemovedFeatures) throws -> Value
  ) throws -> Value {
    try Database.read(file) { database in
      try database.transaction {
        let found = try checkedVersion(of: database, at: path)
        guard found < version else { return try body(database, RemovedFeatures()) }
        let copy = try Database(copying: database)
        try migrate(copy, at: path)
        return try body(copy, found == 300 ? RemovedFeatures(inVersion3: database, at: path) : RemovedFeatures())
      }
    }
  }

  /// Brings a store to this format. If a migration fails or the process is killed, the store stays as it was.
  package func migrate(_ database: Database, at path: String) throws {
    guard try database.value("PRAGMA user_version") != version else { return }
    try database.transaction(isWriting: true) {
      let found = try checkedVersion(of: database, at: path)
      // New checksums would hide any damage.
      try StoreSchema.checkContents(of: database)
      for migration in migrations.dropFirst(found - firstVersion) {
        try migration(database)
      }
      try updateFingerprint(in: database)
      try StoreSchema.updateChecksums(in: database)
      try database.execute("PRAGMA user_version = \(version)")
    }
  }

  private func createTables(ofVersion version: Int, in database: Database) throws {
    try database.execute(StoreSchema.tables)
    for migration in migrations.prefix(version - firstVersion) {
      try migration(database)
    }
  }

  /// Returns the version of a store, after checking that it has the tables of that version and an intact study.
  private func checkedVersion(of database: Database, at path: String) throws -> Int {
    let found: Int = try database.value("PRAGMA user_version") ?? 0
    guard found >= firstVersion else {
      throw HeatsweepError(
        "\(path): is not a study of heatsweep 3.0 or later; run the study file with another --output")
    }
    guard found <= version else {
      throw HeatsweepError(
        """
        \(path): is from a newer heatsweep (storage version \(found)), and heatsweep \(CurrentExecutable.version) \
        reads up to version \(version); upgrade heatsweep
        """, kind: .newerVersion)
    }
    let model = try Database()
    try createTables(ofVersion: found, in: model)
    try StoreSchema.checkHeader(of: database, against: model)
    return found
  }

  private func updateFingerprint(in database: Database) throws {
    let rows = try database.rows("SELECT * FROM trial WHERE number < (SELECT planned FROM study) ORDER BY number")
    let trials = try rows.map { try PlannedTrial(id: $0["id"], payload: $0["payload"]) }
    try database.execute("UPDATE study SET fingerprint = ?", [Sweep.fingerprint(of: trials)])
  }
}
