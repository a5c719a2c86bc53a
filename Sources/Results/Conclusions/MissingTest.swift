/// A test that the models of a finished study should have taken, and that its next run adds.
package enum MissingTest: Encodable, Sendable, Hashable {
  case concepts
  case editedImages
  case external(path: String)
}
