import ArgumentParser

/// The option that accepts files whose orientation, color mode or intensity range differs from the training files'.
struct MismatchOption: ParsableArguments {
  @Flag(
    name: .customLong("allow-mismatch"),
    help: "Also classify files whose orientation, colors or intensities cannot be matched to the training files.")
  var isAllowed = false
}
