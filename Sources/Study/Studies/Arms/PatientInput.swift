/// What the classifier of patients reads of each image.
package enum PatientInput: String, Codable, Sendable, CaseIterable {
  case logits

  /// The inputs of the head. They keep more than the logits, which may include a shortcut that the head ignores.
  case features
}
