import Images
import Studies

extension Metric.Quantity {
  package var unit: MetricUnit { isPercentage ? .fraction : .number }

  /// Returns the title for two classes of which neither is known to be positive.
  func title(namingClassesOf format: ImageFormat) -> String {
    if let recalled = recalledClass(in: format) { return "Recall of \(recalled)" }
    return self == .averagePrecision ? "\(title) for \(format.classes[format.positiveClass])" : title
  }
}

extension Metric {
  /// Returns the title of the metric, such as "HiResCAM heatmap in the heart", "Test accuracy" or "External AUROC per
  /// patient".
  package func title(in source: ImageSource) -> String {
    var title = quantity.title.replacing("{target}", with: source.targetLocation)
    if let method { return "\(method.title.capitalizedStart) \(title)" }
    if source.lacksPositiveClass { title = quantity.title(namingClassesOf: source.format) }
    if !scope.isEmpty, quantity == .testAccuracy { title = "Accuracy" }
    if scope.contains(.external) { title = "External \(title.lowercasedStart)" }
    return scope.contains(.patients) ? "\(title) per patient" : title
  }

  /// The metric without “external” in its title, for texts that name the test set.
  var onAnyTestSet: Metric { scope.contains(.external) ? Metric(quantity, scope: scope.subtracting(.external)) : self }

  /// Returns the title for use inside a sentence, starting in lowercase unless it starts with a name.
  func phrase(in source: ImageSource) -> String {
    method == nil ? title(in: source).lowercasedStart : title(in: source)
  }
}

extension String {
  /// Lowercases the first letter, unless the first word is a name such as "HiResCAM".
  var lowercasedStart: String {
    let word = prefix { $0 != " " }
    let isName = word == "Brier" || word.dropFirst().contains { $0.isUppercase }
    return isName ? self : prefix(1).lowercased() + dropFirst()
  }

  var capitalizedStart: String { prefix(1).uppercased() + dropFirst() }

  var inQuotes: String { "“\(self)”" }

  /// Whether the text is a number. As a class name or column value, a number is unclear without its column's name.
  var isNumeral: Bool { Double(self)?.isFinite == true }

  /// Returns this value with its column's name, such as `place = 1`, joined by nonbreaking spaces.
  func written(withColumn column: String) -> String {
    "\(column)\u{A0}=\u{A0}\(self)"
  }
}

extension ImageSource {
  var shortcut: String { description.shortcut }

  var targetLocation: String { description.targetLocation }

  /// The name of the column that has the classes; `class` if they come from no table.
  var classColumn: String {
    guard let table = customDataset?.settings.source.layout?.table else { return "class" }
    // The study file may give the column by its number.
    return table.columns["label"].flatMap { Int($0) == nil ? $0 : nil } ?? "label"
  }

  /// Returns a class name for use in sentences and labels. A numeric name is written with its column, such as `y = 1`.
  func className(_ name: String) -> String {
    name.isNumeral ? name.written(withColumn: classColumn) : name
  }

  func className(at index: Int) -> String {
    className(format.classes[index])
  }

  var positiveClassName: String { className(at: format.positiveClass) }

  /// The sentence that names the positive one of two classes, after a space; empty if there is none.
  var positiveClassNote: String {
    guard format.classes.count == 2, label == nil, !lacksPositiveClass else { return "" }
    return " The positive class is \(format.classes[format.positiveClass].inQuotes)."
  }

  /// Returns the full name of a class, such as "Normal (NOR)".
  func classTitle(_ name: String) -> String {
    description.classTitles[name] ?? className(name)
  }
}

extension Augmentation {
  /// The settings as text, such as "augmentation by flips (horizontal), shifts up to 10 %, rotations up to 15°, 2 %
  /// noise".
  var title: String {
    let transforms = [
      flips.isEmpty ? nil : "flips (\(flips.map(\.rawValue).joined(separator: ", ")))",
      shift > 0 ? "shifts up to \(NumberText.shortPercent(shift))" : nil,
      rotation > 0 ? "rotations up to \(NumberText.short(rotation))°" : nil,
      noise > 0 ? "\(NumberText.shortPercent(noise)) noise" : nil,
      crop > 0 ? "random resized crops that remove up to \(NumberText.shortPercent(crop)) of the area" : nil,
      brightness > 0 ? "brightness changes up to \(NumberText.shortPercent(brightness))" : nil,
      contrast > 0 ? "contrast changes up to \(NumberText.shortPercent(contrast))" : nil,
      color > 0 ? "color changes up to \(NumberText.shortPercent(color))" : nil,
      hue > 0 ? "hue rotations up to \(NumberText.short(360 * hue))°" : nil,
      sharpness > 0 ? "sharpness changes up to \(NumberText.shortPercent(sharpness))" : nil,
      compression > 0 ? "JPEG compression down to quality \(NumberText.short(100 * (1 - compression)))" : nil,
    ].compactMap { $0 }
    return transforms.isEmpty ? "no augmentation" : "augmentation by \(transforms.joined(separator: ", "))"
  }
}
