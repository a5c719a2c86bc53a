import DatasetSources
import Documents
import Images
import PixelProcessing

/// Checks of what the preparation removes from the images.
extension DatasetChecks {
  /// Returns whether so many files have lost their content that the results depend on it.
  private func areMany(_ count: Int) -> Bool {
    10 * count > images.files.count
  }

  func checkLosses() {
    let losses = images.remarks.filter(\.isLoss)
    for line in losses.messages {
      warn(isSerious: areMany(losses.count), "\(line).")
    }
  }

  func checkResolution() {
    guard let resolution = settings.maxResolution else { return }
    let sides = images.files.map { file in
      min((settings.crop?.size ?? file.stack.fullSize).longerSide, images.format.size.longerSide)
    }
    warn(
      isSerious: areMany(sides.count { $0 / 2 > resolution }), sides.count { $0 > resolution }, "image is",
      "images are", "reduced to \(resolution) pixels by `max_resolution`: models see no finer details.",
      details: "If these distinguish the classes, remove the field.")
  }

  func checkTransparency() {
    for backdrop in Backdrop.allCases {
      let placed = samples.filter { $0.file.stack.backdrop == backdrop }
      guard let first = placed.first else { continue }
      warn(
        isSerious: areMany(placed.count { $0.file.minIntensity == $0.file.maxIntensity }), placed.count,
        "transparent image is", "transparent images are",
        "placed on \(backdrop), such as \(names: first.name): models see nothing that is transparent or \(backdrop).",
        details: "If that hides something, save the images without an alpha channel.")
    }
  }

  /// Warns if classes differ in their absolute intensities, as in thermal images, and each file is scaled by its own.
  func checkScaling() {
    guard settings.intensities == nil else { return }
    let scaled = samples.uniqued { ObjectIdentifier($0.file) }.filter { sample in
      sample.file.stack.bitDepth != .uint8 && sample.file.stack.displayWindows(settings) == nil
    }
    let classes = Dictionary(grouping: scaled, by: \.classIndex).sorted { $0.key < $1.key }
      .filter { $0.value.count >= PropertyTest.minPatients }
      .map { index, members in
        let peaks = members.map { Double($0.file.maxIntensity) }.sorted()
        return (name: summary.classes[index], peaks: peaks[peaks.count / 10]...peaks[peaks.count * 9 / 10])
      }
    guard let dark = classes.min(by: { $0.peaks.upperBound < $1.peaks.upperBound }),
      let bright = classes.max(by: { $0.peaks.lowerBound < $1.peaks.lowerBound }),
      dark.peaks.upperBound < bright.peaks.lowerBound
    else { return }
    warn(
      isSerious: true,
      """
      Each file is scaled by its own percentiles, which hides that most of \(dark.name) reach \(dark.peaks.text), and \
      most of \(bright.name) \(bright.peaks.text).
      """,
      details: "If that should count, set `intensities: {range: [\(images.minIntensity), \(images.maxIntensity)]}`.")
  }
}
