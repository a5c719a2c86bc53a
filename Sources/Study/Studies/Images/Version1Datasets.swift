import Images

// Studies that heatsweep 1.0 began are resumed by its rules, so that their remaining trials match the finished ones.

extension CustomDataset {
  package var isFromVersion1: Bool { subject == nil }

  /// The positive class if 1.0 has hashed it into `digest` and the identities of the trials; `nil` in later studies.
  var hashedPositiveClass: Int? { isFromVersion1 ? format.positiveClass : nil }
}

extension Experiment {
  /// Returns whether the workers of 1.0, which stored no `ImageSubject`, skip the swap test; `false` in later studies.
  package func skipsSwapTestAsInVersion1(training images: ImageDataset) -> Bool {
    guard resolvedEvaluation.swapTest == .auto else { return false }
    return !images.patientNames.allSatisfy(\.isEmpty) || ImageSubject(of: images) != .photographs
  }
}
