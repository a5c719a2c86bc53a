/// The properties of all images of a split, and where their pixels are in a file. Each array has an element per image.
package struct SplitMetadata: Codable, Sendable {
  /// The position of each image's pixels, height x width x channels, in bytes from the beginning of the file. Values of
  /// 16 bits begin at an even position.
  package var intensityPositions: [Int]

  /// The position of each image's mask, which has height x width values. Images with equal masks share a position, and
  /// so do images without a mask.
  package var maskPositions: [Int]

  package var classIndices: [Int]
  package var hasMask: [Bool]
  package var names: [String]

  /// The group of each image; empty if the dataset has no groups.
  package var groupIndices: [Int]

  package var foldIndices: [Int]
  package var patientIndices: [Int]

  /// The patient of each image; `nil` unless the user has named the patients. Empty texts stand for unknown patients.
  package var patientNames: [String]?

  /// The view of each image; `nil` if the dataset has no views. Empty texts stand for unknown views.
  package var viewNames: [String]?

  /// Whether each image is used for validation while another site is tested; `nil` unless the folds are sites.
  package var isForValidation: [Bool]?

  /// The splits that each image is used for; `nil` if all images are used for every split.
  package var uses: [ImageUses]?

  /// The hashes by which each image is recognized in another dataset; `nil` unless the images were read from files.
  package var hashes: [[UInt64]]?

  /// The hashes by which each image's patient is recognized in another dataset; `nil` like `hashes`.
  package var patientHashes: [[UInt64]]?

  /// See `ImageDataset.positions`; `nil` in a file.
  package var positions: [Int]?

  /// The digest of the images; `nil` until it is computed.
  package var digest: String?

  /// A text that says which images belong to the same named patient, and which view each image has. A model's decisions
  /// on patients are fitted to both. The text is empty unless patients have several images, and it stays the same if
  /// they are renamed.
  var patientStructure: String {
    guard patientNames != nil, !patientIndices.isEmpty else { return "" }
    let firstImages = Dictionary(zip(patientIndices, 0...)) { first, _ in first }
    return "\(patientIndices.compactMap { firstImages[$0] }) \(viewNames ?? [])"
  }

  package init(
    intensityPositions: [Int], maskPositions: [Int], classIndices: [Int], hasMask: [Bool], names: [String],
    groupIndices: [Int], foldIndices: [Int] = [], patientIndices: [Int] = [], patientNames: [String]? = nil,
    viewNames: [String]? = nil, uses: [ImageUses]? = nil, isForValidation: [Bool]? = nil, hashes: [[UInt64]]? = nil,
    patientHashes: [[UInt64]]? = nil, positions: [Int]? = nil
  ) {
    self.intensityPositions = intensityPositions
    self.maskPositions = maskPositions
    self.classIndices = classIndices
    self.hasMask = hasMask
    self.names = names
    self.groupIndices = groupIndices
    self.foldIndices = foldIndices
    self.patientIndices = patientIndices
    self.patientNames = patientNames
    self.viewNames = viewNames
    self.isForValidation = isForValidation
    self.uses = uses
    self.hashes = hashes
    self.patientHashes = patientHashes
    self.positions = positions
  }

  func subset(_ indices: some Collection<Int>) -> SplitMetadata {
    func selected<Value>(_ values: [Value]) -> [Value] {
      values.isEmpty ? [] : indices.map { values[$0] }
    }

    return SplitMetadata(
      intensityPositions: selected(intensityPositions), maskPositions: selected(maskPositions),
      classIndices: selected(classIndices), hasMask: selected(hasMask), names: selected(names),
      groupIndices: selected(groupIndices), foldIndices: selected(foldIndices),
      patientIndices: selected(patientIndices), patientNames: patientNames.map(selected),
      viewNames: viewNames.map(selected), uses: uses.map(selected),
      isForValidation: isForValidation.map(selected), hashes: hashes.map(selected),
      patientHashes: patientHashes.map(selected), positions: positions.map(selected))
  }

  func appending(_ other: SplitMetadata) -> SplitMetadata {
    SplitMetadata(
      intensityPositions: intensityPositions + other.intensityPositions,
      maskPositions: maskPositions + other.maskPositions, classIndices: classIndices + other.classIndices,
      hasMask: hasMask + other.hasMask, names: names + other.names, groupIndices: groupIndices + other.groupIndices,
      foldIndices: foldIndices + other.foldIndices, patientIndices: patientIndices + other.patientIndices,
      patientNames: patientNames.map { $0 + (other.patientNames ?? []) },
      viewNames: viewNames.map { $0 + (other.viewNames ?? []) }, uses: uses.map { $0 + (other.uses ?? []) },
      isForValidation: isForValidation.map { $0 + (other.isForValidation ?? []) },
      hashes: hashes.map { $0 + (other.hashes ?? []) },
      patientHashes: patientHashes.map { $0 + (other.patientHashes ?? []) },
      positions: positions.map { $0 + (other.positions ?? []) })
  }

  /// - Parameter pixelsEnd: the position in the file before which all pixels must be.
  package func isValid(_ format: ImageFormat, pixelsEnd: Int) -> Bool {
    func areValid(_ positions: [Int], size: Int) -> Bool {
      positions.count == classIndices.count && positions.allSatisfy { $0 >= 0 && $0 <= pixelsEnd - size }
    }

    guard areValid(intensityPositions, size: format.valuesPerImage * format.bits / 8),
      areValid(maskPositions, size: format.pixelsPerImage)
    else { return false }
    let count = classIndices.count
    guard hasMask.count == count, names.count == count, (uses?.count ?? count) == count,
      [patientNames, viewNames].allSatisfy({ ($0?.count ?? count) == count }),
      (isForValidation?.count ?? count) == count,
      [hashes, patientHashes].allSatisfy({ ($0?.count ?? count) == count }),
      groupIndices.count == (format.groups == nil ? 0 : count),
      [foldIndices, patientIndices].allSatisfy({ $0.isEmpty || $0.count == count })
    else { return false }
    let groupCount = format.groups?.count ?? 0
    return classIndices.allSatisfy(format.classes.indices.contains)
      && groupIndices.allSatisfy { (0..<groupCount).contains($0) }
      && (foldIndices + patientIndices).allSatisfy { $0 >= 0 }
  }
}

/// The splits in which an image takes part. In a cross-validation, the fold of each image serves every split once.
package struct ImageUses: OptionSet, Codable, Sendable {
  package let rawValue: UInt8

  package init(rawValue: UInt8) {
    self.rawValue = rawValue
  }

  package init(_ split: DatasetSplit) {
    self =
      switch split {
      case .training: .training
      case .validation: .validation
      case .test: .test
      }
  }

  package static let training = ImageUses(rawValue: 1)
  package static let validation = ImageUses(rawValue: 2)
  package static let test = ImageUses(rawValue: 4)
  package static let all: ImageUses = [.training, .validation, .test]
}
