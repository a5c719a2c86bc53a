import Images

/// Something by which a model might tell the classes apart. It has a value per image, or an edit, or both.
package struct Cue: Sendable {
  package enum Kind: String, Encodable, Sendable {
    case concept, property, column
  }

  /// A value per image that is higher in the training images of some classes.
  package struct Measure: Sendable {
    /// The classes that high values point to.
    package let classes: [Int]

    /// The mean value in the training images of these classes, minus that in the others.
    package let difference: Double

    /// The value above which an image points to the classes.
    package let midpoint: Double

    /// The value of each test image, by fold; NaN if it is unknown.
    package var values: [[Double]] = []

    /// The text of a column that each value stands for.
    package var texts: [Double: String] = [:]

    /// Returns whether a value points to the side that a class is on; `nil` if it is unknown.
    package func agrees(_ value: Double, with classIndex: Int) -> Bool? {
      value.isNaN ? nil : (value > midpoint) == classes.contains(classIndex)
    }
  }

  /// An edit that adds the cue to images, with its control.
  package struct Change: Sendable {
    /// One step, or several with different side effects, of which the one with the smallest effect counts.
    package let steps: [Edit.Step]

    /// What the edit does, such as "making images of another class blurrier".
    package let action: String

    /// The difference between the classes as a multiple of the edit.
    package var scale = 1.0
  }

  /// The name in `cues.csv`, such as `concept_1`, `color` or that of a column.
  package let name: String

  package let kind: Kind

  /// A column has several, since each value may point to other classes.
  package var measures: [Measure] = []

  package var change: Change?

  package var steps: [Edit.Step] { change?.steps ?? [] }

  /// Whether `ignore` takes the `name`.
  package var canBeIgnored = false
}
