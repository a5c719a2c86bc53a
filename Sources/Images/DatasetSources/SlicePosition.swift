/// The position of a file in a volume that has a file per slice, as the field `slice` states it.
package struct SlicePosition: Hashable, Comparable {
  /// The name of one file of the volume, which all of its slices have in common.
  package var volume: String

  /// The value of the field `slice`.
  package let number: String

  /// Orders the slices of a volume by their numbers, and by their texts if they are no integers.
  package static func < (first: Self, second: Self) -> Bool {
    (Int(first.number) ?? .max, first.number) < (Int(second.number) ?? .max, second.number)
  }
}
