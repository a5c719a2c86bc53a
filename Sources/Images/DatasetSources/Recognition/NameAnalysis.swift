import Documents

/// The parts of file names that may be classes or patients, as patterns for the fields `labels` and `patients`.
struct NameAnalysis {
  /// A pattern, and what it finds in each name.
  struct Part {
    let pattern: PathPattern
    let values: [String?]

    /// The number of names per value.
    var counts: [String: Int] {
      Dictionary(grouping: values.compactMap(\.self), by: \.self).mapValues(\.count)
    }
  }

  /// Regular expressions take too long for all names of a large dataset.
  private static let sampleSize = 3000

  private static let maxClasses = 100

  /// One each for training, validation and test.
  private static let minImagesPerClass = 3

  private static let minPatients = 5

  /// Those with the fewest values first.
  let classParts: [Part]

  /// A part that some images have in common, all of one class; `nil` if there is none.
  let patientPart: Part?

  init(paths: [String]) {
    let sample = paths.evenSample(of: Self.sampleSize)
    var parts: [Part] = []
    for pattern in Self.patterns(for: sample) {
      let values = pattern.captures(in: sample)
      let unmatchedCount = values.count { $0 == nil }
      let isCommon = unmatchedCount <= values.count / 10
      if isCommon, !parts.contains(where: { $0.values == values }) {
        parts.append(Part(pattern: pattern, values: values))
      }
    }
    let classParts = parts.filter(Self.mayBeClass).sorted { $0.counts.count < $1.counts.count }
    self.classParts = classParts
    patientPart = classParts.first.flatMap { classPart in
      parts.first { Self.mayBePatient($0, classes: classPart.values) }
    }
  }

  /// Patterns for the last, the first and some other parts of names, between their most common separator.
  private static func patterns(for paths: [String]) -> [PathPattern] {
    let stems = paths.map { ImageFileName(String($0.split(separator: "/").last ?? "")).stem }
    let separators: [Character] = ["_", "-", ".", " "]
    let counts = separators.map { separator in stems.count { $0.contains(separator) } }
    let character = separators[counts.firstIndex(of: counts.max() ?? 0) ?? 0]
    let separator = character == "." ? #"\."# : String(character)
    let part = "[^/\(character)]+"
    let hasDoubleExtension = paths.contains { $0.lowercased().hasSuffix(".nii.gz") }
    let end = hasDoubleExtension ? #"\.nii\.gz$"# : #"\.\w+$"#
    let texts = [
      "\(separator)(\(part))\(end)",
      "(\(part))\(separator)[^/]*$",
      "\(separator)(\(part))\(separator)\(part)\(end)",
      "([^/]+)\(separator)\(part)\(end)",
      "([A-Za-z]+)[^/]*\(end)",
    ]
    return texts.compactMap { PathPattern($0) }
  }

  private static func mayBeClass(_ part: Part) -> Bool {
    let counts = part.counts
    let maxCount = min(maxClasses, max(2, part.values.count / 10))
    return (2...maxCount).contains(counts.count) && counts.values.allSatisfy { $0 >= minImagesPerClass }
  }

  private static func mayBePatient(_ part: Part, classes: [String?]) -> Bool {
    let count = part.counts.count
    let maxCount = part.values.count * 4 / 5
    guard count >= minPatients, count > Set(classes).count, count <= maxCount else { return false }
    let pairs = Set(zip(part.values, classes).filter { $0.0 != nil }.map { [$0.0, $0.1] })
    return pairs.count == count
  }
}
