/// The per-image input of the patient-level classifier, which combines a patient's images into one prediction.
package enum PatientInput: String, Codable, Sendable, CaseIterable {
  case logits

  /// The features that the head reads. They carry more information than the logits, and so may expose a shortcut that
  /// the head has learned to ignore.
  case features
}
