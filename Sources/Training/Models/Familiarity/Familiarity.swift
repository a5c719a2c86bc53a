/// How much an image is like those that a model has learned from.
package enum Familiarity: Int, Codable, Sendable {
  case familiar

  /// Further from the training images than 95 % of new images of their kind. Only many such images mean something.
  case unusual

  /// Further from the training images than 99 % of new images of their kind, or blank.
  case unfamiliar
}
