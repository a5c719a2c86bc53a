/// How far an image is out-of-distribution (OOD): unlike those that a model has learned from.
package enum OODLevel: Int, Codable, Sendable {
  case inDistribution

  /// Further from the training images than 95 % of new images of their kind. Only many such images mean something.
  case unusual

  /// Further from the training images than 99 % of new images of their kind, or blank.
  case outOfDistribution
}
