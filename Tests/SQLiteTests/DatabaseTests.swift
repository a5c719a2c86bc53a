import Foundation
import SQLite
import Testing

struct DatabaseTests {
  private let database: Database

  init() throws {
    database = try Database()
    try database.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, value ANY) STRICT")
  }

  private func insert(_ value: (any Storable)?) throws {
    try database.execute("INSERT INTO item (value) VALUES (?)", [value])
  }

  @Test func `stored values are returned unchanged`() throws {
    let values: [StoredValue] = [
      .integer(.min), .integer(.max), .real(-0.0), .real(.infinity), .text(""), .text("Größe 🫀\n"), .text("a\u{0}b"),
      .blob(Data()), .blob(Data([0, 255])), .null,
    ]
    for value in values {
      try insert(value)
    }
    #expect(try database.rows("SELECT value FROM item ORDER BY id").map(\.values) == values.map { [$0] })
    #expect(try database.value("SELECT count(*) FROM item WHERE value = ?", ["Größe 🫀\n"]) == 1)
  }

  @Test func `a value of an unexpected type is an error`() throws {
    try insert("text")
    try insert(nil)
    let rows = try database.rows("SELECT value FROM item ORDER BY id")
    #expect(throws: Database.Failure.self) { let _: Int = try rows[0]["value"] }
    #expect(throws: Database.Failure.self) { let _: String = try rows[0]["missing"] }
    #expect(throws: Database.Failure.self) { let _: String = try rows[1]["value"] }
    let optional: String? = try rows[1]["value"]
    #expect(optional == nil)
  }

  @Test func `a failed transaction is rolled back`() throws {
    struct Stop: Error {}
    #expect(throws: Stop.self) {
      try database.transaction(isWriting: true) {
        try insert(1)
        throw Stop()
      }
    }
    #expect(try database.value("SELECT count(*) FROM item") == 0)
    // A failed transaction must not prevent the next one.
    for _ in 0..<2 {
      #expect(throws: Database.Failure.self) {
        try database.transaction(isWriting: true) {
          try database.execute("INSERT INTO item VALUES (?, 1), (?, 2)", [7, 7])
        }
      }
    }
    try database.transaction(isWriting: true) { try insert(1) }
    #expect(database.changes == 1)
    #expect(try database.value("SELECT count(*) FROM item") == 1)
  }

  /// SQLite reports only `ENOSPC` as a full disk, and not from all functions.
  @Test func `exceeded quota is a full disk`() {
    // SQLITE_FULL, SQLITE_IOERR and SQLITE_IOERR_WRITE.
    let full: Int32 = 13
    let failed: Int32 = 10
    let writeFailed: Int32 = 778
    for error in [ENOSPC, EDQUOT] {
      #expect(Database.Failure(writeFailed, systemError: error).code == full)
    }
    #expect(Database.Failure(writeFailed, systemError: EIO).code == failed)
  }

  @Test func `opening a missing file for reading does not create it`() throws {
    let path = FileManager.default.temporaryDirectory.appending(path: "none-\(UUID().uuidString)").path
    #expect(throws: Database.Failure.self) { try Database.read(path) { _ in } }
    #expect(!FileManager.default.fileExists(atPath: path))
  }
}

extension StoredValue: Storable {
  package var stored: StoredValue { self }
}
