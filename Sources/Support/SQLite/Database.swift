import CSQLite
import Foundation

/// A connection to an SQLite database. Only one thread may use it at a time.
package final class Database {
  /// An error with SQLite's primary result code, such as `SQLITE_FULL`.
  package struct Failure: Error, Equatable, CustomStringConvertible {
    package let code: Int32
    package let description: String

    /// The error for content that the program cannot have written.
    package static let corrupted = Failure(SQLITE_CORRUPT)

    package init(_ code: Int32, _ description: String? = nil, systemError: Int32 = 0) {
      // SQLite does not recognize an exceeded quota. The lowest byte of an extended result code is the primary one.
      let isDiskFull = code & 0xFF == SQLITE_IOERR && [ENOSPC, EDQUOT].contains(systemError)
      self.code = isDiskFull ? SQLITE_FULL : code & 0xFF
      self.description = description ?? String(cString: sqlite3_errstr(code))
    }
  }

  package static var version: String { String(cString: sqlite3_libversion()) }

  private let handle: OpaquePointer

  /// The prepared statements by SQL text, since a sweep executes the same few statements many times.
  private var statements: [String: OpaquePointer] = [:]

  /// Creates the file if it does not exist. Statements wait up to ten seconds for locks of other connections.
  /// - Parameter path: `nil` for a database in memory.
  package convenience init(path: String? = nil) throws {
    try self.init(name: path ?? ":memory:", flags: SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)
  }

  /// Calls `body` with a connection for reading, which creates no file, and needs no permission to write.
  ///
  /// SQLite creates the write-ahead log of a file even to read it. That fails in a read-only directory, and the log of
  /// another user would lock the owner out. So a file without pages in its log is read as it is, without locks, and
  /// `body` is called again if a writer has changed the file meanwhile.
  package static func read<Value>(_ path: String, _ body: (Database) throws -> Value) throws -> Value {
    func version(of path: String) -> (size: Int, seconds: Int, nanoseconds: Int) {
      var status = stat()
      _ = stat(path, &status)
      return (status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec)
    }

    let address = "\(URL(filePath: path).absoluteURL.absoluteString)?immutable=1"
    while true {
      let before = version(of: path)
      // A reader with locks refuses a rollback journal, with which a later writer would delete the files that it names.
      guard ["wal", "journal"].allSatisfy({ version(of: "\(path)-\($0)").size == 0 }) else {
        return try body(Database(name: path, flags: SQLITE_OPEN_READONLY))
      }
      let result = Result { try body(Database(name: address, flags: SQLITE_OPEN_READONLY | SQLITE_OPEN_URI)) }
      if version(of: path) == before { return try result.get() }
    }
  }

  /// Creates a database in memory with the contents of another one.
  package convenience init(copying source: Database) throws {
    try self.init()
    guard let backup = sqlite3_backup_init(handle, "main", source.handle, "main") else {
      throw Failure(sqlite3_errcode(handle))
    }
    let code = sqlite3_backup_step(backup, -1)
    sqlite3_backup_finish(backup)
    guard code == SQLITE_DONE else { throw Failure(code) }
  }

  private init(name: String, flags: Int32) throws {
    var handle: OpaquePointer?
    let code = sqlite3_open_v2(name, &handle, flags, nil)
    guard code == SQLITE_OK, let handle else {
      sqlite3_close_v2(handle)
      throw Failure(code)
    }
    self.handle = handle
    sqlite3_busy_timeout(handle, 10_000)
    try execute("PRAGMA foreign_keys = ON")
  }

  deinit {
    for statement in statements.values {
      sqlite3_finalize(statement)
    }
    sqlite3_close_v2(handle)
  }

  package var changes: Int { Int(sqlite3_changes(handle)) }

  /// Returns the first bytes of the file and its size, whatever it contains; `nil` if it is shorter or unreadable.
  ///
  /// Only SQLite may open the file, since closing any descriptor of it releases the locks of the whole process.
  package func filePrefix(count: Int) -> (bytes: Data, fileSize: Int)? {
    var file: UnsafeMutablePointer<sqlite3_file>?
    var bytes = [UInt8](repeating: 0, count: count)
    var size: sqlite3_int64 = 0
    // The pointer to the file is valid until the connection is closed.
    defer { withExtendedLifetime(self) {} }
    guard sqlite3_file_control(handle, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK,
      let methods = file?.pointee.pMethods?.pointee, methods.xRead(file, &bytes, Int32(count), 0) == SQLITE_OK,
      methods.xFileSize(file, &size) == SQLITE_OK
    else { return nil }
    return (Data(bytes), Int(size))
  }

  /// Rolls the transaction back if `body` throws an error.
  /// - Parameter isWriting: whether to lock the database for writing at the start.
  package func transaction<Value>(isWriting: Bool = false, _ body: () throws -> Value) throws -> Value {
    try execute(isWriting ? "BEGIN IMMEDIATE" : "BEGIN")
    do {
      let value = try body()
      try execute("COMMIT")
      return value
    } catch {
      // Some errors roll the transaction back automatically.
      if sqlite3_get_autocommit(handle) == 0 { try? execute("ROLLBACK") }
      throw error
    }
  }

  /// Executes statements that have no parameters, and ignores their rows.
  package func execute(_ sql: String) throws {
    try check(sqlite3_exec(handle, sql, nil, nil, nil))
  }

  package func execute(_ sql: String, _ values: [(any Storable)?]) throws {
    try forEachRow(sql, values) { _ in }
  }

  package func rows(_ sql: String, _ values: [(any Storable)?] = []) throws -> [Row] {
    var rows: [Row] = []
    try forEachRow(sql, values) { rows.append($0) }
    return rows
  }

  /// The first column of the first row; `nil` if it is NULL or if there are no rows.
  package func value<Value: Storable>(_ sql: String, _ values: [(any Storable)?] = []) throws -> Value? {
    try rows(sql, values).first.flatMap { try $0[0] }
  }

  /// Calls `body` for each row of a query, without storing all rows in memory. `body` must not run the same statement.
  package func forEachRow(_ sql: String, _ values: [(any Storable)?] = [], _ body: (Row) throws -> Void) throws {
    let statement = try statement(sql)
    defer {
      sqlite3_reset(statement)
      sqlite3_clear_bindings(statement)
    }
    for (index, value) in values.enumerated() {
      try bind(value?.stored ?? .null, to: Int32(index + 1), of: statement)
    }
    // If the schema has changed, the first step prepares the statement again, perhaps with other columns.
    var code = sqlite3_step(statement)
    let names = (0..<sqlite3_column_count(statement)).map { String(cString: sqlite3_column_name(statement, $0)) }
    while code == SQLITE_ROW {
      try body(Row(names: names, values: names.indices.map { Self.value(statement, Int32($0)) }))
      code = sqlite3_step(statement)
    }
    if code != SQLITE_DONE { try check(code) }
  }

  private func check(_ code: Int32) throws {
    guard code != SQLITE_OK else { return }
    throw Failure(code, String(cString: sqlite3_errmsg(handle)), systemError: sqlite3_system_errno(handle))
  }

  private func statement(_ sql: String) throws -> OpaquePointer {
    if let statement = statements[sql] { return statement }
    var statement: OpaquePointer?
    try check(sqlite3_prepare_v2(handle, sql, -1, &statement, nil))
    guard let statement else { throw Failure(SQLITE_MISUSE, "no statement: '\(sql)'") }
    statements[sql] = statement
    return statement
  }

  private func bind(_ value: StoredValue, to index: Int32, of statement: OpaquePointer) throws {
    // This is SQLITE_TRANSIENT, a macro that Swift does not import. It makes SQLite copy the bytes.
    let transient = unsafeBitCast(-1, to: sqlite3_destructor_type.self)
    let code =
      switch value {
      case .null: sqlite3_bind_null(statement, index)
      case .integer(let number): sqlite3_bind_int64(statement, index, number)
      case .real(let number): sqlite3_bind_double(statement, index, number)
      case .text(let text): sqlite3_bind_text(statement, index, text, Int32(text.utf8.count), transient)
      case .blob(let data) where data.isEmpty: sqlite3_bind_zeroblob(statement, index, 0)
      case .blob(let data):
        data.withUnsafeBytes { sqlite3_bind_blob64(statement, index, $0.baseAddress, UInt64($0.count), transient) }
      }
    try check(code)
  }

  private static func value(_ statement: OpaquePointer, _ column: Int32) -> StoredValue {
    switch sqlite3_column_type(statement, column) {
    case SQLITE_INTEGER: return .integer(sqlite3_column_int64(statement, column))
    case SQLITE_FLOAT: return .real(sqlite3_column_double(statement, column))
    case SQLITE_TEXT:
      // The size must be requested after the text, since reading the text may convert it.
      let text = sqlite3_column_text(statement, column)
      let count = Int(sqlite3_column_bytes(statement, column))
      return .text(String(decoding: UnsafeBufferPointer(start: text, count: count), as: UTF8.self))
    case SQLITE_BLOB:
      let bytes = sqlite3_column_blob(statement, column)
      let count = Int(sqlite3_column_bytes(statement, column))
      return .blob(bytes.map { Data(bytes: $0, count: count) } ?? Data())
    default: return .null
    }
  }
}

/// A value in one of SQLite's storage classes.
package enum StoredValue: Equatable, Sendable {
  case null
  case integer(Int64)
  case real(Double)
  case text(String)
  case blob(Data)

  /// Returns the value as a type; `nil` if the value has another type.
  fileprivate func value<Value: Storable>(_: Value.Type) -> Value? {
    switch self {
    case .null: nil
    case .integer(let number): Value.self == Bool.self ? (number != 0) as? Value : Int(number) as? Value
    case .real(let number): number as? Value
    case .text(let text): text as? Value
    case .blob(let data): data as? Value
    }
  }
}

/// A type whose values can be stored in a column.
package protocol Storable {
  var stored: StoredValue { get }
}

extension Int: Storable {
  package var stored: StoredValue { .integer(Int64(self)) }
}

extension Bool: Storable {
  package var stored: StoredValue { .integer(self ? 1 : 0) }
}

extension Double: Storable {
  package var stored: StoredValue { .real(self) }
}

extension String: Storable {
  package var stored: StoredValue { .text(self) }
}

extension Data: Storable {
  package var stored: StoredValue { .blob(self) }
}

/// A row of a query's result. Subscripts throw `SQLITE_CORRUPT` if the column does not exist or its value has another
/// type.
package struct Row {
  package let names: [String]
  package let values: [StoredValue]

  package subscript<Value: Storable>(_ column: Int) -> Value? {
    get throws {
      guard values.indices.contains(column) else { throw Database.Failure(SQLITE_CORRUPT, "no column \(column)") }
      guard values[column] != .null else { return nil }
      guard let value = values[column].value(Value.self) else {
        throw Database.Failure(SQLITE_CORRUPT, "'\(names[column])' is not of type \(Value.self)")
      }
      return value
    }
  }

  package subscript<Value: Storable>(_ name: String) -> Value? {
    get throws { try self[names.firstIndex(of: name) ?? -1] }
  }

  package subscript<Value: Storable>(_ name: String) -> Value {
    get throws {
      guard let value: Value = try self[name] else { throw Database.Failure(SQLITE_CORRUPT, "'\(name)' has no value") }
      return value
    }
  }
}
