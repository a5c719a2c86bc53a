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
}
