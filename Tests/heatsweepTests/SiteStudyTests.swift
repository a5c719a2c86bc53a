import Foundation
import Images
import Testing

extension EndToEndTests {
  @Suite struct SiteStudyTests {
    @Test func `report has the results of each site, by models that have not seen it`() throws {
      let sandbox = try StudySandbox()
      for number in 0..<26 {
        let site = number < 12 ? "east" : "west"
        let isDark = number.isMultiple(of: 2)
        let folder = sandbox.root.appending(path: "\(site)/\(isDark ? "night" : "day")")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        for slice in 0..<2 {
          let pixels = (0..<32 * 32).map { UInt8((isDark ? 20 : 180) + ($0 * (slice + 1) + number) % 29) }
          try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray)
            .write(to: folder.appending(path: "\(number)_\(slice).png"))
        }
      }
      let study = """
        name: sites
        epochs: 1
        trials_per_arm: 2
        experiments:
          - name: sites
            data: {images: "{site}/{label}/{patient}_{slice}.png", split: {folds: site}}
            arms: [{name: plain}]
        """
      try sandbox.write(study, to: "sites.yaml")
      let run = try sandbox.start(["run", "sites.yaml", "--workers", "1", "--output", "output"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")

      func text(_ file: String) throws -> String {
        try String(contentsOf: sandbox.root.appending(path: "output/\(file)"), encoding: .utf8)
      }

      let rows = try text("images.csv").split(separator: "\n").map { $0.components(separatedBy: ",") }
      let columns = try ["trial_id", "site"].map { try #require(rows[0].firstIndex(of: $0)) }
      let tested = Set(rows.dropFirst().map { row in columns.map { row[$0] } })
      #expect(tested == [["sites-plain-00", "east"], ["sites-plain-01", "west"]])
      let report = try text("report.html").replacing(/<[^>]+>/, with: " ").replacing(/\s+/, with: " ")
      #expect(report.contains("Each site is tested by models that have not seen it."))
      #expect(report.contains(/east [a-z -]+ 12\spatients.* west [a-z -]+ 14\spatients/))
    }
  }
}
