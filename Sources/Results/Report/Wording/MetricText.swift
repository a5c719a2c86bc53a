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

  var hasMasks: Bool { !format.segments.isEmpty }

  var shortcut: String { description.shortcut }

  var targetLocation: String { description.targetLocation }

  /// Full name of a class: "Normal (NOR)".
  func classTitle(_ name: String) -> String {
    description.classTitles[name] ?? name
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
