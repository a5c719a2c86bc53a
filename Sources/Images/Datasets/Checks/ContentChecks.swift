import DatasetSources
import Documents
import Images
import PixelProcessing

/// Checks for image content that is lost when the images are prepared.
extension DatasetChecks {
  func checkLosses() {
    let losses = images.remarks.filter(\.isLoss)
    for line in losses.messages {
      warn(isSerious: areMany(losses.count), line + ".")
    }
  }

  /// Warns of masks among the images, which patterns and class folders easily take along.
  func checkMaskLikeImages() {
    let files = samples.uniqued { ObjectIdentifier($0.file) }
    let masks = files.filter(\.file.hasFewValues)
    // The images themselves may be drawings or segmentations.
    guard let first = masks.first, masks.count < files.count else { return }
    let stems = Set(files.filter { !$0.file.hasFewValues }.map { ImageFileName($0.fileName).stem })
    let named = masks.filter { mask in
      let stem = ImageFileName(mask.fileName).stem
      return stem.indices.contains { "_-. ".contains(stem[$0]) && stems.contains(stem[..<$0]) }
    }
    if let first = named.first, 100 * named.count > files.count {
      return warn(
        isSerious: true, named.count, "image looks", "images look",
        DatasetMessage("like the mask of another one, by name and by pixels", suchAs: quoted(first.fileName)),
        details: """
          In `data` of the study file, replace `folder` by patterns that tell them apart, such as `images: \
          "scans/{label}/{id}.png"` and `masks: "scans/{label}/{id}_mask*.png"`.
          """, topic: .misreading)
    }
    warn(
      isSerious: 100 * masks.count > files.count, masks.count, "image has", "images have",
      DatasetMessage("at most \(SourceFile.maxMaskValues) pixel values, as masks do", suchAs: quoted(first.fileName)),
      details: "Models are trained and tested on these files. If they are masks, describe them in `masks`.")
  }

  func checkResolution() {
    guard let resolution = settings.maxResolution else { return }
    let sides = images.files.map { file in
      min((settings.crop?.size ?? file.stack.fullSize).longerSide, images.format.size.longerSide)
    }
    warn(
      isSerious: areMany(sides.count { $0 / 2 > resolution }), sides.count { $0 > resolution }, "image is",
      "images are", "reduced to \(resolution) pixels by `max_resolution`: models see no finer details.",
      details: "If finer details distinguish the classes, remove `max_resolution`.")
  }

  func checkTransparency() {
    for backdrop in Backdrop.allCases {
      let placed = samples.filter { $0.file.stack.backdrop == backdrop }
      guard let first = placed.first else { continue }
      warn(
        isSerious: areMany(placed.count { $0.file.minIntensity == $0.file.maxIntensity }), placed.count,
        "transparent image is", "transparent images are",
        DatasetMessage(
          "placed on \(backdrop)", suchAs: first.name, ": models see nothing that is transparent or \(backdrop)."),
        details: "If that hides something, save the images without an alpha channel.")
    }
  }

  /// Warns if the classes differ in their absolute intensities, as in thermal images, but scaling each file by its own
  /// percentiles hides the difference. Also warns if files that share a range seem to have different units, as in MRI.
  func checkScaling() {
    guard settings.intensities == nil else { return }
    let scaled = samples.uniqued { ObjectIdentifier($0.file) }.filter { sample in
      sample.file.stack.bitDepth != .uint8 && sample.file.stack.displayWindows(settings) == nil
    }
    if case .range(let low, let high)? = settings.rules?.usualValues?.commonScaling {
      let darkCount = scaled.count { Double($0.file.centerPeak) < low + (high - low) / 4 }
      return warn(
        isSerious: areMany(darkCount), darkCount, "file is", "files are",
        "dark, since all files are scaled from \((low...high).text), so that the background cannot change the objects.",
        details: "If their units differ, as in MRI, set `intensities: {percentiles: [0.5, 99.5]}`.")
    }
    let classes = Dictionary(grouping: scaled, by: \.classIndex).sorted { $0.key < $1.key }
      .filter { $0.value.count >= PropertyTest.minPatients }
      .map { index, members in
        let peaks = members.map { Double($0.file.centerPeak) }.sorted()
        return (name: summary.classes[index], peaks: peaks[peaks.count / 10]...peaks[peaks.count * 9 / 10])
      }
    guard let dark = classes.min(by: { $0.peaks.upperBound < $1.peaks.upperBound }),
      let bright = classes.max(by: { $0.peaks.lowerBound < $1.peaks.lowerBound }),
      dark.peaks.upperBound < bright.peaks.lowerBound
    else { return }
    warn(
      isSerious: true,
      """
      Each file is scaled by its own percentiles, which hides a difference in brightness: the center's maximum is \
      \(dark.peaks.text) in most files of \(dark.name), but \(bright.peaks.text) in most files of \(bright.name).
      """,
      details:
        """
        If models should see this difference, set `intensities: {range: [\(images.minIntensity), \
        \(images.maxIntensity)]}`.
        """)
  }
}
