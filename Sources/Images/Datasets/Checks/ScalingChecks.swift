import DatasetSources
import Documents
import Foundation
import PixelProcessing

/// Checks what is lost by a scaling that was derived from a sample, which has no test images.
extension DatasetChecks {
  private typealias Center = (peak: Double, bulk: Bulk)

  func checkScaling() {
    let centers: [Center] = images.files.compactMap(\.center)
    guard let highest = centers.map(\.peak).max() else { return }

    func warnOfClipping(_ count: Int, above white: String, remedy: String) {
      warn(
        count, "file has", "files have", "spots above \(white) in the center, which all become the same white.",
        details: "If their brightness matters, set `intensities: \(remedy)`.")
    }

    switch settings.rules?.usualValues?.commonScaling {
    case .range(let black, let white):
      let usualUnit = centers.map(\.bulk.unit).sorted()[centers.count / 2]
      let fitting = centers.filter { peak, bulk in
        let isDark = 3 * bulk.unit < usualUnit && 4 * (peak - bulk.base) < white - bulk.base
        return !isDark && bulk.high <= white
      }
      let count = centers.count - fitting.count
      warn(
        isSerious: areMany(count), count, "file is", "files are",
        "dark or partly white, since all files are scaled from \((black...white).text).",
        details: "If their gains differ, as in MRI, set `intensities: {percentiles: [0.5, 99.5]}`.")
      warnOfClipping(
        fitting.count { $0.peak > white }, above: (white...white).text,
        remedy: "{range: [\(Float(black)), \(Float(highest))]}")
    case .relativeRange(_, let white):
      warnOfClipping(
        centers.count { $0.peak > $0.bulk.base + white * $0.bulk.unit },
        above: "\((white...white).text) times the foreground", remedy: "{percentiles: [0.5, 100]}")
      checkClassGains()
    default: break
    }
  }

  private func checkClassGains() {
    let classes = Dictionary(grouping: samples, by: \.classIndex).sorted { $0.key < $1.key }
      .compactMap { index, members -> (name: String, unit: Double)? in
        let units = members.compactMap { $0.file.center?.bulk.unit }.filter { $0 > 0 }.sorted()
        return units.isEmpty ? nil : (summary.classes[index], units[units.count / 2])
      }.sorted { $0.unit < $1.unit }
    // Half the limit, since the sample may have exceeded it by chance.
    guard let dark = classes.first, let bright = classes.last, bright.unit > CenterValues.maxClassGain / 2 * dark.unit
    else { return }
    warn(
      isSerious: true,
      """
      Each file is scaled by its own foreground, which hides that the files of \(bright.name) are \
      \(String(format: "%.0f", bright.unit / dark.unit)) times as bright as those of \(dark.name).
      """,
      details: """
        They may come from different devices. If models should see the difference, set `intensities: {range: \
        [\(images.minIntensity), \(images.maxIntensity)]}`.
        """)
  }
}
