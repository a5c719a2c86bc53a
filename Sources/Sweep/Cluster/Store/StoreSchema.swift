import Files
import Foundation
import SQLite

/// SQLite does not detect changed bits within values, so the rows that matter contain a checksum.
enum StoreSchema {
  /// The tables of `StoreFormat.firstVersion`, which only the migrations of `StoreFormat` change.
  ///
  /// The first `study.planned` trials are those of the `Sweep`. The next ones were added while it ran, and those from
  /// number `study.trials` on are no longer part of it, like the final trials of a former winner. `study.upcoming` is
  /// `TrialAddition.upcomingCount`. `is_outdated` is 1 for the result of a retried trial.
  static let tables = """
    CREATE TABLE study (
      id INTEGER PRIMARY KEY CHECK (id = 1), name TEXT NOT NULL, fingerprint TEXT NOT NULL, text TEXT NOT NULL,
      resolved BLOB NOT NULL, plan BLOB NOT NULL, planned INTEGER NOT NULL, trials INTEGER NOT NULL,
      upcoming INTEGER NOT NULL DEFAULT 0, generation INTEGER NOT NULL, secret TEXT NOT NULL, checksum TEXT) STRICT;
    CREATE TABLE trial (
      number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, identity TEXT NOT NULL, payload BLOB NOT NULL,
      state TEXT NOT NULL,
      attempts INTEGER NOT NULL, failures INTEGER NOT NULL, last_failed_attempt INTEGER NOT NULL,
      failure TEXT, worker TEXT, failure_domains TEXT, open_attempts TEXT NOT NULL DEFAULT '', epochs TEXT,
      search_state BLOB, checksum TEXT) STRICT;
    CREATE TABLE result (
      trial INTEGER PRIMARY KEY REFERENCES trial (number), attempt INTEGER NOT NULL, worker TEXT NOT NULL,
      digest TEXT NOT NULL, kind TEXT NOT NULL, payload BLOB NOT NULL, is_outdated INTEGER NOT NULL,
      checksum TEXT) STRICT;
    CREATE TABLE result_mismatch (
      trial INTEGER NOT NULL REFERENCES trial (number), attempt INTEGER NOT NULL, worker TEXT NOT NULL,
      digest TEXT NOT NULL, kind TEXT NOT NULL, payload BLOB NOT NULL, checksum TEXT,
      PRIMARY KEY (trial, attempt, digest)) STRICT;
    CREATE TABLE file (
      id INTEGER PRIMARY KEY AUTOINCREMENT, trial INTEGER NOT NULL REFERENCES trial (number), name TEXT NOT NULL,
      kind TEXT NOT NULL, digest TEXT NOT NULL, size INTEGER NOT NULL, checksum TEXT, UNIQUE (trial, name)) STRICT;
    CREATE TABLE incident (
      time REAL NOT NULL, kind TEXT NOT NULL, trial INTEGER REFERENCES trial (number), attempt INTEGER, worker TEXT,
      reason TEXT, UNIQUE (kind, trial, attempt, worker)) STRICT;
    CREATE TABLE shared_file (key TEXT PRIMARY KEY, json TEXT NOT NULL) STRICT;
    CREATE TABLE renamed_directory (source TEXT NOT NULL, target TEXT NOT NULL) STRICT;
    CREATE TABLE status (id INTEGER PRIMARY KEY CHECK (id = 1), json BLOB NOT NULL) STRICT;
    """

  /// Returns the tables with a checksum. The others contain statistics, the current status, and shared files, whose
  /// digests workers check.
  private static func checksummedTables(of database: Database) throws -> [String] {
    try database.rows(
      """
      SELECT object.name FROM sqlite_schema AS object, pragma_table_info(object.name) AS field
      WHERE field.name = 'checksum'
      """
    ).map { try $0["name"] }
  }

  private static func description(of database: Database) throws -> [[StoredValue]] {
    try database.rows("SELECT type, name, tbl_name, sql FROM sqlite_schema").map(\.values)
  }

  /// Throws `Database.Failure` unless a store has all tables of an empty one, and an intact study.
  static func checkHeader(of database: Database, against model: Database) throws {
    let schema = try description(of: database)
    guard try description(of: model).allSatisfy(schema.contains) else { throw Database.Failure.corrupted }
    // A trigger could change values after they were checked.
    guard !schema.contains(where: { $0.first == .text("trigger") }) else { throw Database.Failure.corrupted }
    try verifyChecksums(of: ["study"], in: database)
  }

  /// Reads the whole file. Throws `Database.Failure` if it is damaged.
  static func checkContents(of database: Database) throws {
    guard try database.value("PRAGMA integrity_check") == "ok" else { throw Database.Failure.corrupted }
    try verifyChecksums(of: checksummedTables(of: database), in: database)
  }

  static func updateChecksums(in database: Database) throws {
    for table in try checksummedTables(of: database) {
      try database.writeRows(of: table, "UPDATE \(table) SET checksum = NULL")
    }
  }

  private static func verifyChecksums(of tables: [String], in database: Database) throws {
    for table in tables {
      try database.forEachRow("SELECT * FROM \(table)") { row in
        guard try row["checksum"] == row.checksum else { throw Database.Failure.corrupted }
      }
    }
  }

  /// SQLite would write to a shorter file (SQLite file format, sections 1.3 and 4).
  static func hasValidHeaderAndLength(_ path: String) -> Bool {
    // The log is checked first: a coordinator that stops meanwhile merges its log into the file and removes the log.
    let hasLog = (try? FileManager.default.attributesOfItem(atPath: "\(path)-wal"))?[.size] as? Int ?? 0 > 0
    guard let (header, size) = try? Database.read(path, { $0.filePrefix(count: 100) }) else { return false }

    func number(_ range: Range<Int>) -> Int {
      header[range].reduce(0) { $0 << 8 | Int($1) }
    }

    // 1 stands for 65536.
    let pageSize = number(16..<18) == 1 ? 65536 : number(16..<18)
    // If there is a log, it may contain the other pages. The count is valid only if these two header fields are equal.
    let isPageCountValid = number(24..<28) == number(92..<96)
    let pageCount = !hasLog && isPageCountValid ? number(28..<32) : 1
    return header.prefix(16) == Data("SQLite format 3\0".utf8) && size >= pageSize * pageCount
  }
}

extension Database {
  /// Updates the checksums of the changed rows, too.
  func writeRows(of table: String, _ sql: String, _ values: [(any Storable)?] = []) throws {
    for row in try rows("\(sql) RETURNING *, rowid AS row_id", values) {
      let rowID: Int = try row["row_id"]
      try execute("UPDATE \(table) SET checksum = ? WHERE rowid = ?", [row.checksum, rowID])
    }
  }
}

extension Row {
  /// BLAKE2b of all columns that are not null, except `checksum` itself and the `row_id` that `writeRows` adds.
  fileprivate var checksum: String {
    var hash = BLAKE2b()
    for (name, value) in zip(names, values) where name != "checksum" && name != "row_id" {
      switch value {
      case .null: break
      case .integer(let number): hash.update("\(name) integer \(number)\n")
      case .real(let number): hash.update("\(name) real \(number.bitPattern)\n")
      case .text(let text): hash.update("\(name) text \(text.utf8.count)\n\(text)")
      case .blob(let data):
        hash.update("\(name) blob \(data.count)\n")
        hash.update(data)
      }
    }
    return hash.hexDigest
  }
}
