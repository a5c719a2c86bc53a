import Images
import Studies

extension Metric.Quantity {
  package var unit: MetricUnit { isPercentage ? .fraction : .number }

  var hasMisleadingShortcut: Bool { self == .robustAccuracy || self == .accuracyMarkerSwapped }

  fileprivate func title(in source: ImageSource) -> String {
    title.replacing("{target}", with: source.targetLocation)
      + (self == .auroc || self == .sensitivity ? source.positiveClassNote : "")
  }
}

extension Metric {
  /// "HiResCAM heatmap in the heart", "Test accuracy".
  package func title(in source: ImageSource) -> String {
    (method.map { "\($0.title.capitalizedStart) " } ?? "") + quantity.title(in: source)
  }

  /// "84 % of the heatmap lies in the heart", "test accuracy is 91 %".
  func statement(_ value: String, in source: ImageSource) -> String {
    let heatmap = "heatmap "
    let quantityTitle = quantity.title(in: source)
    guard let method, quantityTitle.hasPrefix(heatmap) else {
      return "\(title(in: source).lowercasedStart) is \(value)"
    }
    let name = method == .hirescam ? "" : "\(method.title) "
    return "\(value) of the \(name)heatmap lies \(quantityTitle.dropFirst(heatmap.count))"
  }
}

extension String {
  /// Lowercases the first letter, unless the first word is a name such as "HiResCAM".
  var lowercasedStart: String {
    let word = prefix { $0 != " " }
    return word == "Brier" || word.dropFirst().contains { $0.isUppercase } ? self : prefix(1).lowercased() + dropFirst()
  }

  var capitalizedStart: String { prefix(1).uppercased() + dropFirst() }
}

extension ImageSource {
  /// The class to which sensitivity and AUROC refer, in parentheses; empty unless there are two classes.
  fileprivate var positiveClassNote: String { format.classes.count == 2 ? " (\(format.classes[1]))" : "" }

  var outlinedRegion: String { syntheticDataset != nil ? "the heart" : marksIrrelevantRegions ? shortcut : "the mask" }

  /// Where a heatmap should be: "in the heart".
  var targetLocation: String {
    syntheticDataset != nil ? "in the heart" : marksIrrelevantRegions ? "outside \(shortcut)" : "inside the mask"
  }

  var hasMasks: Bool { !format.segments.isEmpty }

  /// The irrelevant region, which may still be predictive of the class.
  var shortcut: String {
    switch self {
    case .synthetic(let dataset, _): dataset.hasMarkers ? "the marker" : "the body around the heart"
    case .decoys: "the patch"
    case .solarCells: "the timestamp"
    case .custom: marksIrrelevantRegions ? "the marked artifact" : "the background"
    }
  }

  private var marksIrrelevantRegions: Bool {
    switch self {
    case .synthetic: false
    // True if the images have a patch or a timestamp, which the masks then mark.
    case .decoys, .solarCells: supportsMarkerInterventions
    case .custom: format.masksMarkIrrelevantRegion
    }
  }

  /// "synthetic cardiac images, scenario “size”", "lesions, 5 classes, 128 x 128 pixels".
  var title: String {
    switch self {
    case .synthetic(let dataset, _): "synthetic cardiac images, scenario “\(dataset.rawValue)”"
    case .decoys(let decoys): "\(decoys.name)\(decoys.hasDecoys ? " with decoys" : "")"
    case .solarCells(let cells): "\(cells.name)\(cells.timestampPosition == nil ? "" : " with timestamps")"
    case .custom(let dataset):
      "\(dataset.settings.name), \(dataset.format.classes.count) classes, \(dataset.format.height) x "
        + "\(dataset.format.width) pixels"
    }
  }

  package var explanation: String {
    let upperBound = "without a shortcut: the accuracy that a perfect mitigation would reach."
    return switch self {
    case .synthetic(.size, _):
      "Synthetic cardiac images. Body size and body fat depend on the sex; there is no other shortcut."
    case .synthetic(.marker, .some(let strength)):
      "Synthetic cardiac images. A white square in the corner indicates the class in "
        + "\(NumberText.shortPercent(strength)) of the images and is random in the others."
    case .synthetic(.marker, nil):
      "Synthetic cardiac images. A white square in the corner marks all males. Because diseases are unequally common "
        + "among the sexes, models can use the marker instead of the heart."
    case .synthetic(.corner, _):
      "Synthetic cardiac images with a white box in a different corner for each class, so that models can ignore the "
        + "heart."
    case .synthetic(.edge, _):
      "Synthetic cardiac images with a white box at another edge for each class, so that models can ignore the heart."
    case .synthetic(.near, _):
      "Synthetic cardiac images with a white box beside the heart, at another position for each class."
    case .decoys(let decoys) where decoys.hasDecoys:
      "Images of \(decoys.name) with a small patch in a corner. Its gray level encodes the class in the training set "
        + "and is random in the test set. Masks mark the patch."
    case .decoys(let decoys): "Images of \(decoys.name) \(upperBound)"
    case .solarCells(let cells) where cells.timestampPosition == nil:
      "Photographs of functional and defective solar cells \(upperBound)"
    case .solarCells(let cells):
      """
      Photographs of functional and defective solar cells. \
      \(NumberText.shortPercent((1 + cells.shortcutStrength) / 2)) of the defective and \
      \(NumberText.shortPercent((1 - cells.shortcutStrength) / 2)) of the functional cells have a timestamp, \
      \(cells.timestampPosition == .fixed ? "always in the same corner" : "in varying positions"). \
      Masks mark the timestamp.
      """
    case .custom(let dataset):
      """
      Dataset \(dataset.settings.name): \(dataset.format.classes.count) classes \
      (\(dataset.format.classes.joined(separator: ", "))), \(dataset.format.height) x \(dataset.format.width) \
      pixels\(dataset.format.channels == 3 ? " in color" : ""). \(maskDescription(dataset.format))
      """
    }
  }

  private func maskDescription(_ format: ImageFormat) -> String {
    guard hasMasks else { return "There are no masks." }
    guard !marksIrrelevantRegions else { return "Masks mark an irrelevant artifact." }
    guard format.hasSoftMasks != true else { return "Masks are soft: their values are weights." }
    let names = format.segments.filter { $0.region == .inside }.map(\.name)
    let others = names.count - 10
    return "Inside the mask: \(names.prefix(10).joined(separator: ", "))\(others > 0 ? " and \(others) more" : "")."
  }

  /// Full name of a class: "Normal (NOR)". Names of custom datasets stay as they are.
  func classTitle(_ name: String) -> String {
    guard syntheticDataset != nil, let diagnosis = Diagnosis.allCases.first(where: { $0.name == name }) else {
      return name
    }
    return switch diagnosis {
    case .nor: "Normal (NOR)"
    case .dcm: "Dilated cardiomyopathy (DCM)"
    case .hcm: "Hypertrophic cardiomyopathy (HCM)"
    case .arv: "Arrhythmogenic right ventricular cardiomyopathy (ARV)"
    }
  }
}

extension Augmentation {
  /// "augmentation by flips (horizontal), shifts up to 10 %, rotations up to 15°, 2 % noise".
  var title: String {
    let transforms = [
      flips.isEmpty ? nil : "flips (\(flips.map(\.rawValue).joined(separator: ", ")))",
      shift > 0 ? "shifts up to \(NumberText.shortPercent(shift))" : nil,
      rotation > 0 ? "rotations up to \(NumberText.short(rotation))°" : nil,
      noise > 0 ? "\(NumberText.shortPercent(noise)) noise" : nil,
    ].compactMap { $0 }
    return transforms.isEmpty ? "no augmentation" : "augmentation by \(transforms.joined(separator: ", "))"
  }
}
