/// The group of an image in a dataset that has a folder of counterexamples. The raw value is the index of the group.
package enum CounterexampleGroup: Int, CaseIterable, Sendable {
  /// The images in which a shortcut is absent or misleads.
  case counterexamples

  /// All other images.
  case original

  /// The names of both groups, as `ImageFormat.groups` has them.
  package static let names = allCases.map(\.name)

  package var name: String { "\(self)" }
}
