import Foundation
import Report
import Testing

@Suite struct HostTableTests {
  @Test func `many hosts share a row`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let study = PatientStudy(.init(skills: [3], foldCount: 5, hasMasks: false))
    try StudyReport(
      study: study.study, studyText: "", records: study.records, datasets: study.datasets,
      externalTests: study.external, versions: SyntheticStudy.versions, hosts: (1...30).map { ("pod-\($0)", $0, 1) }
    ).write(to: directory)
    let html = try String(contentsOf: directory.appending(path: "report.html"), encoding: .utf8)
    let cells = html.replacing(/(<[^>]*>|\s)+/, with: " ")
    #expect(cells.contains("pod-20 20 1 19 other hosts 190 19 "))
  }
}
