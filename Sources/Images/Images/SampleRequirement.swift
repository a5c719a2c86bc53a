/// The number of patients that a method or a metric needs in order to work as it is described. An image without a
/// patient counts as one.
package struct SampleRequirement: Sendable, Hashable {
  /// The parts of a split, each of which must have enough patients.
  package enum Cells: Sendable, Hashable {
    case all
    case positiveClass
    case classes

    /// The combinations of a class and a value of the `group` column. Without that column, there are none.
    case subgroups

    /// All images that have a mask.
    case masks

    /// The images of each class that have a mask. A class that shows no object needs none.
    case masksByClass
  }

  package let minPatientCount: Int

  /// The splits whose patients are added up.
  package let splits: [DatasetSplit]

  package let cells: Cells

  /// A sentence that says what happens with fewer patients.
  package let consequence: String

  package init(_ minPatientCount: Int, in splits: [DatasetSplit], per cells: Cells, otherwise consequence: String) {
    self.minPatientCount = minPatientCount
    self.splits = splits
    self.cells = cells
    self.consequence = consequence
  }
}
