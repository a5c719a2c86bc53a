import Autodiff
import Foundation
import Images
import Models
import Networks
import Report
import Studies
import Testing
import TrialResults

/// What the report says about regions that nobody has drawn.
@Suite struct FoundRegionTests {
  /// Returns the report of a study without masks, whose second arm has learned from predicted regions.
  private static func report() throws -> StudyReport {
    let study = PatientStudy(PatientStudy.Shape(hasMasks: false))
    let format = study.study.experiments[0].source.format
    let models = FileManager.default.temporaryDirectory.appending(path: "regions-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: models) }
    let pixels = [UInt8](repeating: 0, count: 4 * format.pixelsPerImage)
    let images = ImageDataset(format: format, intensities: .uint8(pixels), masks: pixels, classIndices: [0, 1, 0, 1])
    let geometry = MapGeometry(height: format.height, width: format.width).resized(rows: 1, columns: 2)
    let region = RegionMap.all(in: Tensor([1, 1, 2, 2], [1, 0, 0, 1]), geometry: geometry)[0]
    let heatmap = [Float](repeating: 1, count: format.pixelsPerImage)
    for record in study.records {
      var result = try #require(record.result?.test)
      result.logits = nil
      var examples = TrialExamples(of: result, on: images) { $0.map { _ in heatmap } }
      if record.trial.armName == "arm1" {
        examples.append(TrialExamples(regionsIn: images) { $0.map { _ in region } })
      }
      let folder = models.appending(path: record.trial.id)
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try examples.write(to: folder.appending(path: TrialExamples.fileName), format: format)
    }
    let examples = ModelExamples(records: study.records, study: study.study, models: models)
    return StudyReport(
      study: study.study, studyText: "", records: study.records, examples: examples, datasets: study.datasets,
      versions: SyntheticStudy.versions)
  }

  @Test func `regions stand beside the heatmaps of both arms`() throws {
    let html = try Self.report().html()
    let start = try #require(html.firstRange(of: #"id="heatmaps""#)).upperBound
    let section = html[start..<(try #require(html[start...].firstRange(of: "</section>")).lowerBound)]
    #expect(section.contains("pseudo-mask") && section.contains("heatsweep masks FOLDER --web"))
    #expect(["benign", "arm0", "arm1"].allSatisfy { section.contains("<title>\($0)</title><desc>test image 0") })
    #expect(section.ranges(of: #"class="outline""#).count == 12)
  }
}
