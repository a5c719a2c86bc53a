import Datasets
import Foundation
import Images
import Randomness

/// Images of random patients with their classes and masks, which can be written under any names.
struct RandomDataset {
  enum PatientSource: CaseIterable {
    case field, column, pattern, headers, none
  }

  /// What heatsweep has made of an image.
  struct Outcome {
    let label: String
    let mask: [UInt8]

    /// The numbers of all images of its patient.
    let relatives: [Int]

    /// Its split in each model of a cross-validation, or else its only split.
    let splits: [DatasetSplit]
  }

  /// The names of folders, files and columns. Many of them seem to mean something else.
  struct Names {
    let folders: [String]
    let prefix: String
    let columns: [String]

    /// The number in the names for each patient, and for each image.
    let numbers: [Int]

    /// - Parameter keepsOrder: whether the paths are sorted like the patients and images.
    init(seed: UInt64, keepsOrder: Bool) {
      var random = RandomGenerator(seed: seed)

      func shuffled(_ words: [String]) -> [String] {
        random.permutation(of: words.count).map { words[$0] }
      }

      folders = shuffled(["images", "masks", "labels", "train", "test", "patient1", "gt", "Bilder"])
      prefix = shuffled(["img", "mask-", "patient", "slice", "test-", "x"])[0]
      columns = shuffled(["id", "file", "target", "patient_id", "subject", "fold", "is_valid", "lesion_id", "c3"])
      let first = 100 + random.uniform(below: 800)
      numbers = (keepsOrder ? Array(0..<100) : random.permutation(of: 100)).map { first + $0 }
    }
  }

  let source: PatientSource

  /// The patient and the class of each image.
  private(set) var images: [(patient: Int, label: String)] = []

  /// The number of folds; `nil` for a single random split.
  private let foldCount: Int?

  init(seed: UInt64, source: PatientSource) {
    var random = RandomGenerator(seed: seed)
    self.source = source
    foldCount = [nil, 3, nil, 5][Int(seed % 4)]
    for patient in 0..<(16 + random.uniform(below: 8)) {
      for number in 0...random.uniform(below: 4) {
        // Some patients have images of both classes.
        let isOther = number > 0 && random.uniform() < 0.2
        images.append((source == .none ? images.count : patient, patient.isMultiple(of: 2) != isOther ? "a" : "b"))
      }
    }
  }

  static func mask(of image: Int) -> [UInt8] {
    (0..<32 * 32).map { $0 < 200 + image ? 255 : 0 }
  }

  /// Writes the files under these names, reads them by the matching description, and returns an outcome per image.
  func outcomes(named names: Names) throws -> [Outcome?] {
    var outcomes: [Outcome?] = []
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      try write(to: folder, named: names)
      let prepared = try folder.prepare(description(names) + (foldCount.map { "\nsplit: {folds: \($0)}" } ?? ""))
      let models = foldCount.map { count in (0..<count).map { prepared.sets.fold($0, of: count) } } ?? [prepared.sets]
      let splitNames = models.map { sets in DatasetSplit.allCases.map { ($0, Set(sets[$0].names)) } }
      let all = prepared.sets.all
      let indices = images.indices.map { image in all.names.firstIndex { $0.hasSuffix(path(of: image, names)) } }
      let groups = all.imagesByPatient
      let patients = indices.map { index in index.flatMap { index in groups.firstIndex { $0.contains(index) } } }
      outcomes = zip(indices, patients).map { index, patient in
        guard let index else { return nil }
        return Outcome(
          label: all.className(of: index), mask: all.mask(of: index),
          relatives: patients.indices.filter { patients[$0] == patient },
          splits: splitNames.joined().filter { $0.1.contains(all.names[index]) }.map(\.0))
      }
    }
    return outcomes
  }

  private func stem(of image: Int, _ names: Names) -> String {
    // Only a field and a pattern need the patient in the name.
    let patient = [.field, .pattern].contains(source) ? "\(names.numbers[images[image].patient])_" : ""
    return "\(names.prefix)\(patient)\(names.numbers[image])"
  }

  /// Returns the path of an image below the folder of all images.
  private func path(of image: Int, _ names: Names) -> String {
    "\(images[image].label)/\(stem(of: image, names)).\(source == .headers ? "dcm" : "png")"
  }

  private func write(to folder: ImageFolder, named names: Names) throws {
    var rows: [String] = []
    for (number, image) in images.enumerated() {
      let file = "\(names.folders[0])/\(path(of: number, names))"
      let mask = "\(names.folders[1])/\(stem(of: number, names)).png"
      let patient = "P\(names.numbers[image.patient])"
      if source == .headers {
        try folder.write(noisyDICOM(seed: number, patient: patient), to: file)
      } else {
        var random = RandomGenerator(seed: UInt64(number))
        try folder.write((0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }, to: file)
      }
      try folder.write(Self.mask(of: number), to: mask)
      // The last column groups the images in another way, and is not described.
      rows.append("\(file),\(image.label),\(patient),\(mask),\(number % 13)")
    }
    try folder.write(names.columns.prefix(5).joined(separator: ","), rows, to: "table.csv")
  }

  private func description(_ names: Names) -> String {
    let (images, masks, columns) = (names.folders[0], names.folders[1], names.columns)
    return switch source {
    case .field:
      """
      images: \(images)/{label}/\(names.prefix){patient}_{id}.png
      masks: \(masks)/\(names.prefix){patient}_{id}.png
      """
    case .column:
      """
      table: table.csv
      columns: {image: \(columns[0]), label: \(columns[1]), patient: \(columns[2]), mask: \(columns[3])}
      """
    case .pattern: "folder: \(images)\nmasks: \(masks)\npatients: \(names.prefix){patient}_*"
    case .headers: "images: \(images)/{label}/{id}.dcm\nmasks: \(masks)/{id}.png"
    case .none: "folder: \(images)\nmasks: \(masks)\npatients: none"
    }
  }
}
