import DatasetSources
import Documents
import PixelProcessing

/// The masks of the prepared images, compared with what the settings say about them.
struct PreparedMasks {
  let images: StoredImages
  let settings: DatasetSettings

  private var maskValues: MaskValues { settings.maskValues }

  /// Throws if the dataset has masks but all of them are empty, since a heatmap loss would have no target. Datasets
  /// without masks are valid.
  func validate() throws {
    let hasOnlyIgnoredBoxes = maskValues.irrelevantBoxValue != nil && maskValues.configuredValues.isEmpty
    guard hasOnlyIgnoredBoxes || images.entries.hasMasks else {
      // Without masks, it is an error if the study file assigns mask values to regions, as this has no effect.
      let defaults = MaskValues.defaults(for: settings.source)
      guard maskValues.configuredValues != defaults.configuredValues else { return }
      let field =
        if maskValues.marksIrrelevantRegion {
          "irrelevant"
        } else if maskValues.relevant == defaults.relevant {
          "regions"
        } else {
          "relevant"
        }
      throw DatasetError(
        settings.source.path,
        "no image has a mask. Set `masks` or `annotations`, or remove `\(field)` from the study file")
    }
    let marksAnything = images.samples.contains { (maskValues.markedFraction(of: $0) ?? 0) > 0 }
    if !marksAnything, let loss = losses.first {
      throw DatasetError(
        settings.source.path, "\(loss.problem), such as \(loss.example): \(loss.consequence). \(loss.advice)")
    }
    try rejectMissingValues()
    guard !marksAnything else { return }
    if !settings.irrelevantBoxes.isEmpty, images.masks.presentValues.contains(where: { $0 != 0 }) {
      throw DatasetError(settings.source.path, "the boxes of `irrelevant_boxes` cover everything that the masks mark")
    }
    let values = maskValues.configuredValues.map(String.init).joined(separator: ", ")
    throw DatasetError(
      settings.source.path,
      "all masks are empty: no pixel has " + (values.isEmpty ? "a value other than 0" : "one of the values \(values)"))
  }

  /// The number of images whose mask marked a region before the images were prepared.
  var markingCount: Int {
    images.samples.count { $0.mask.loss != nil || (maskValues.markedFraction(of: $0) ?? 0) > 0 }
  }

  /// The clauses of a message for each preparation step that has left some masks empty. `problem` says how many
  /// masks are affected, and `example` names one.
  var losses: [(problem: String, example: String, consequence: String, advice: String)] {
    MaskLoss.allCases.compactMap { loss in
      let lost = images.samples.filter { $0.mask.loss == loss }
      guard let first = lost.first else { return nil }
      let consequence =
        maskValues.marksIrrelevantRegion ? "these images count as unmarked" : "treated as images without a mask"
      let problem = "\(loss.step(settings)) empties \(lost.count) of \(markingCount.counted("mask"))"
      return (problem, "the mask of \(first.name)", consequence, loss.advice(settings))
    }
  }

  /// Throws if a field of the study file, such as `relevant`, lists only values that occur in no mask, while the masks
  /// contain nonzero values that are assigned to no region.
  private func rejectMissingValues() throws {
    let masks = images.masks
    let unassignedValues = masks.presentValues.filter { $0 != 0 && !maskValues.configuredValues.contains($0) }
    guard let example = unassignedValues.max(by: { masks.counts[Int($0)] < masks.counts[Int($1)] }),
      let (field, missing) = settings.explicitMaskValues.first(where: {
        $0.values.allSatisfy { masks.counts[Int($0)] == 0 }
      })
    else { return }
    let colors = masks.otherColorNames(maskValues)
    let contents = (colors.isEmpty ? masks.presentValues.map(maskValues.nameOrNumber) : ["black"] + colors).shortList()
    let suggestion = colors.first.map { "\"\($0)\"" } ?? maskValues.nameOrNumber(of: example)
    let alternative = field.hasPrefix("regions") ? ", or list the other values in `relevant`" : ""
    throw DatasetError(
      settings.source.path,
      "no mask has \(maskValues.description(of: missing)); masks contain \(contents). "
        + "Change `\(field)` in the study file, for example to [\(suggestion)]\(alternative)")
  }
}

extension MaskHistogram {
  /// Returns the sorted names of the mask colors, other than black, that the study file does not list.
  func otherColorNames(_ maskValues: MaskValues) -> [String] {
    remarkCounts.keys.compactMap { remark -> String? in
      guard case .otherColor(let color) = remark else { return nil }
      return maskValues.colors?.first { $0.value == color.name }?.key ?? color.name
    }.sorted()
  }
}

extension MaskValues {
  /// Returns a phrase for mask values in a message: their names if all of them have names, and otherwise their numbers.
  func description(of values: [UInt8]) -> String {
    let names = values.compactMap { name(of: $0) }
    guard names.count < values.count else { return names.map(quoted).joined(separator: " or ") }
    return "\(values.count == 1 ? "the value" : "the values") \(values.map(String.init).shortList())"
  }
}
