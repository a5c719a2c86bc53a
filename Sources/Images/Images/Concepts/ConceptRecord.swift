/// The concepts of an experiment with all that a report says about them, so that it needs no images.
package struct ConceptRecord: Codable, Sendable, Equatable {
  /// What is shown of a concept.
  package struct Profile: Codable, Sendable, Equatable {
    /// The fraction of the training images of each class that have the concept.
    package let frequencies: [Double]

    /// The fraction of its area that lies in the irrelevant regions of masks; `nil` without masks.
    package let irrelevantFraction: Double?

    /// Enlarged patches of different patients, and at last a whole image. Of several labels, only the first has them.
    package let pictures: [Picture]

    package init(frequencies: [Double], irrelevantFraction: Double?, pictures: [Picture]) {
      self.frequencies = frequencies
      self.irrelevantFraction = irrelevantFraction
      self.pictures = pictures
    }
  }

  package let experiment: String

  /// Identifies the images in which the concepts were found.
  package let origin: String

  package let concepts: Concepts

  /// One for each concept.
  package let profiles: [Profile]

  package let folds: [TestFold]

  /// - Parameter tests: the test images of each fold.
  package init(experiment: String, origin: String, concepts: Concepts, profiles: [Profile], tests: [ImageDataset]) {
    self.experiment = experiment
    self.origin = origin
    self.concepts = concepts
    self.profiles = profiles
    folds = tests.map(TestFold.init)
  }

  package func isValid(classCount: Int) -> Bool {
    concepts.isValid && profiles.count == concepts.all.count
      && concepts.all.flatMap(\.classes).allSatisfy((0..<classCount).contains)
      && profiles.allSatisfy { $0.frequencies.count == classCount && $0.frequencies.allSatisfy((0...1).contains) }
      && folds.allSatisfy(\.isValid)
  }
}
