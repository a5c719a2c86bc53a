/// The position of a file in a volume that has a file per slice, as the field `slice` states it.
package struct SlicePosition: Hashable, Comparable {
  /// The name of one file of the volume, which all of its slices have in common.
  package var volume: String

  /// The value of the field `slice`.
  package let number: String

  /// Orders the slices of a volume by their numbers, and puts texts such as `s9` and `s10` after these.
  package static func < (first: Self, second: Self) -> Bool {
    first.sortKey < second.sortKey
  }

  private var sortKey: (Double, Int, String) {
    (Double(number).flatMap { $0.isFinite ? $0 : nil } ?? .infinity, number.count, number)
  }
}
