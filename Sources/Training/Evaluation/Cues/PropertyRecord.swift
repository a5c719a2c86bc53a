import Images
import Statistics

/// The editable properties of an experiment's images with all that a report says about them, so that it needs no
/// images.
package struct PropertyRecord: Codable, Sendable, Equatable {
  /// An image that shows a cue, or its absence.
  package struct Example: Codable, Sendable, Equatable {
    package let label: String
    package let picture: Picture

    package init(_ picture: Picture, label: String) {
      self.label = label
      self.picture = picture
    }
  }

  package let experiment: String

  /// Identifies the images that were measured.
  package let origin: String

  package let edits: [PropertyEdit]
  package let folds: [TestFold]

  /// The `ImageDataset.positions` of the measured images, and the value of each for each edit.
  private let positions: [Int]
  private let values: [Measurements]

  /// The examples of all cues but the concepts, by `Cue.id`.
  package var examples: [String: [Example]] = [:]

  /// - Parameters:
  ///   - measures: those of the images at the `positions`.
  ///   - tests: the test images of each fold.
  package init(
    experiment: String, origin: String, edits: [PropertyEdit], measures: [PropertyMeasures], positions: [Int],
    tests: [ImageDataset]
  ) {
    self.experiment = experiment
    self.origin = origin
    self.edits = edits
    self.positions = positions
    values = edits.map { edit in Measurements(measures.map { Float(edit.value(of: $0)) }) }
    folds = tests.map(TestFold.init)
  }

  package func isValid(classCount: Int) -> Bool {
    values.count == edits.count && edits.allSatisfy { $0.isValid(classCount: classCount) }
      && folds.allSatisfy(\.isValid)
  }

  /// Returns the values of one of the `edits` for the images at some positions; NaN for one that was not measured.
  package func values(of edit: PropertyEdit, at wanted: [Int]) -> [Double] {
    let all = edits.firstIndex(of: edit).map { values[$0].values } ?? []
    let byPosition = Dictionary(zip(positions, all)) { first, _ in first }
    return wanted.map { Double(byPosition[$0] ?? .nan) }
  }

  /// Returns whether the property of an edit agrees with the class of each image; `nil` if it was not measured.
  package func agreement(of edit: PropertyEdit, at positions: [Int], with classes: [Int]) -> [Bool?] {
    zip(values(of: edit, at: positions), classes).map {
      $0.isNaN ? nil : ($0 > edit.midpoint) == edit.classes.contains($1)
    }
  }
}

extension Cue {
  /// What tells the cue from all others of its experiment, since a column may have the name of a property.
  package var id: String { "\(kind.rawValue) \(name)" }
}
