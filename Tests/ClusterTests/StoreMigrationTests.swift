import Cluster
import Coordination
import Files
import Foundation
import SQLite
import Testing

/// The mechanism of migrations, with two that exist only here. Child processes find the store by their parent's ID.
@Suite(.serialized) final class StoreMigrationTests {
  private static let addColumn: StoreFormat.Migration = {
    try $0.execute("ALTER TABLE result ADD COLUMN note TEXT NOT NULL DEFAULT 'migrated'")
  }

  private static let changePayloads: StoreFormat.Migration = {
    try $0.execute("UPDATE trial SET payload = CAST(payload || '!' AS BLOB)")
  }

  private static let later = format(adding: [addColumn, changePayloads])

  private static func format(adding migrations: [StoreFormat.Migration]) -> StoreFormat {
    StoreFormat(firstVersion: StoreFormat.current.firstVersion, migrations: StoreFormat.current.migrations + migrations)
  }

  private static func directory(of process: pid_t) -> URL {
    FileManager.default.temporaryDirectory.appending(path: "migration-\(process)")
  }

  private static func sweep(_ payload: String) throws -> Sweep {
    let trials = (0..<3).map { PlannedTrial(id: "t\($0)", payload: Data(payload.utf8)) }
    return try Sweep(name: "n", studyText: "text", trials: trials)
  }

  private let directory = StoreMigrationTests.directory(of: getpid())

  private var file: URL { directory.appending(path: StudyStore.fileName) }

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let result = ResultReport(
      attempt: TrialAttempt(trialNumber: 0, number: 1), requestNumber: 1, digest: "d", kind: .done,
      payload: Data("result".utf8))
    try StudyStore(directory: directory, sweep: Self.sweep("p")).apply([.accepted(result, worker: "a")])
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func expectStudy(with payload: String, in format: StoreFormat) throws {
    let study = try StoredStudy(directory: directory, format: format)
    #expect(try study.sweep.fingerprint == Self.sweep(payload).fingerprint)
    #expect(study.trials.map(\.result) == [Data("result".utf8), nil, nil])
  }

  @Test func `reader sees the new format, and leaves the file as it is`() throws {
    let bytes = try Data(contentsOf: file)
    try expectStudy(with: "p!", in: Self.later)
    #expect(try Data(contentsOf: file) == bytes)
    try expectStudy(with: "p", in: .current)
  }

  @Test func `reader sees what an earlier program has not yet merged from its log`() throws {
    let writer = try StudyStore(directory: directory, sweep: Self.sweep("p"))
    try writer.cancel([1])
    try withExtendedLifetime(writer) {
      let states = try StoredStudy(directory: directory, format: Self.later).trials.map(\.state)
      #expect(states == [.done, .cancelled, .pending])
    }
  }

  @Test func `read-only directory is read in the new format`() async {
    chmod(directory.path, 0o555)
    defer { chmod(directory.path, 0o755) }
    await #expect(processExitsWith: .success) {
      let directory = StoreMigrationTests.directory(of: getppid())
      // Permissions do not apply to root.
      if getuid() == 0 { try #require(setuid(65_534) == 0) }
      try #require(access(directory.path, W_OK) != 0)
      let study = try StoredStudy(directory: directory, format: StoreMigrationTests.later)
      #expect(study.trials[0].plan.payload == Data("p!".utf8))
    }
  }

  @Test(arguments: [0, 1]) func `writer applies each missing migration once`(appliedCount: Int) throws {
    let between = Self.format(adding: Array([Self.addColumn].prefix(appliedCount)))
    for format in [between, Self.later, Self.later] {
      _ = try StudyStore(StoredStudy(directory: directory, format: format))
    }
    try expectStudy(with: "p!", in: Self.later)
    #expect(try Database.read(file.path) { try $0.value("SELECT note FROM result") } == "migrated")
    let error = #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory) }
    #expect(error?.description.contains("is from a newer heatsweep") == true)
  }

  @Test func `new store has the tables of all migrations, and unchanged trials`() throws {
    try FileManager.default.removeItem(at: directory)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let store = try StudyStore(directory: directory, sweep: Self.sweep("new"), format: Self.later)
    #expect(try store.trials()[0].plan.payload == Data("new".utf8))
    #expect(try Database.read(file.path) { try $0.value("SELECT count(note) FROM result") } == 0)
  }

  @Test func `killed migration leaves the earlier version, and can be repeated`() async throws {
    await #expect(processExitsWith: .signal(SIGKILL)) {
      let kill: StoreFormat.Migration = { database in
        // The copy of a reader has no file.
        guard try database.value("SELECT file FROM pragma_database_list") != "" else { return }
        // With a small cache, pages reach the disk before the commit.
        try database.execute("PRAGMA cache_size = 1; INSERT INTO status VALUES (1, zeroblob(1000000))")
        raise(SIGKILL)
      }
      let format = StoreMigrationTests.format(adding: [StoreMigrationTests.changePayloads, kill])
      _ = try StudyStore(StoredStudy(directory: StoreMigrationTests.directory(of: getppid()), format: format))
    }
    #expect(try Data(contentsOf: URL(filePath: "\(file.path)-wal")).count > 500_000)
    try expectStudy(with: "p", in: .current)
    _ = try StudyStore(StoredStudy(directory: directory, format: Self.later))
    try expectStudy(with: "p!", in: Self.later)
  }

  @Test func `damage that occurs before a migration is not hidden by it`() throws {
    let study = try StoredStudy(directory: directory, format: Self.later)
    try Database(path: file.path).execute("UPDATE result SET payload = x'00'")
    let errors = [
      #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory, format: Self.later) },
      #expect(throws: HeatsweepError.self) { try StudyStore(study) },
    ]
    #expect(errors.allSatisfy { $0?.description.contains("is damaged") == true })
    #expect(try Database.read(file.path) { try $0.value("PRAGMA user_version") } == StoreFormat.current.version)
  }
}
