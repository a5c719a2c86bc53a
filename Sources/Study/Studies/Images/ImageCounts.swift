import Documents
import Images

/// The number of images in each split of a dataset.
package struct ImageCounts: Codable, Sendable, Equatable {
  package var training: Int
  package var validation: Int
  package var test: Int

  package init(training: Int, validation: Int, test: Int) {
    self.training = training
    self.validation = validation
    self.test = test
  }

  init(of sets: ImageSets) {
    self.init(training: sets.training.count, validation: sets.validation.count, test: sets.test.count)
  }

  package var total: Int { training + validation + test }

  package subscript(split: DatasetSplit) -> Int {
    switch split {
    case .training: training
    case .validation: validation
    case .test: test
    }
  }

  /// Returns a description such as `70 training, 15 validation and 15 test images`.
  package func summary(for source: ImageSource) -> String {
    let counts = "\(training) training, \(validation) validation and \(test) test images"
    return source.foldCounts.map { "\($0.count)-fold cross-validation: \(counts) in the first fold" } ?? counts
  }

  func limited(to count: Int) -> ImageCounts {
    ImageCounts(training: min(training, count), validation: min(validation, count), test: min(test, count))
  }

  /// The maximum number of generated images in a split. That many images and their masks take 3 GB of memory.
  package static let maxCount = 100_000

  /// - Parameter divisor: each count must be a multiple of this number.
  package init(_ field: DocumentField, divisor: Int = 1) throws {
    let fields = try field.fields(known: ["training", "validation", "test"])

    func count(_ name: String) throws -> Int {
      let field = try fields.required(name)
      let count = try field.integer(in: 1...Self.maxCount)
      guard count.isMultiple(of: divisor) else { throw field.error(expected: Self.requirement(multipleOf: divisor)) }
      return count
    }

    self.init(training: try count("training"), validation: try count("validation"), test: try count("test"))
  }

  /// Returns the phrase that follows "expected" in the error about a count that is not a multiple of `divisor`.
  static func requirement(multipleOf divisor: Int) -> String {
    "a multiple of \(divisor), for balanced classes"
  }
}
