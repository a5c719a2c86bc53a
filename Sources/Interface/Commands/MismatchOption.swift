import ArgumentParser

/// The option of `predict` and `test` that accepts files whose format differs from that of the training files.
struct MismatchOption: ParsableArguments {
  @Flag(
    name: .customLong("allow-mismatch"),
    help: "Also classify files whose orientation, colors or intensities cannot be matched to the training files.")
  var isAllowed = false
}
