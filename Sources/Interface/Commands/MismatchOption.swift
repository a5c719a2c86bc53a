import ArgumentParser

/// The option of `predict` and `test` that overrides the refusal of files; see `DatasetFingerprint`.
struct MismatchOption: ParsableArguments {
  @Flag(
    name: .customLong("allow-mismatch"),
    help: "Also classify files whose plane, colors or intensities cannot be made like those of the training files.")
  var isAllowed = false
}
