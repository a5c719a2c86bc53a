import ArgumentParser

/// The option for a study that a version of heatsweep with another training has begun. Unlike a launch option, it is
/// not stored: it would also answer for later versions.
struct TrainingVersionOption: ParsableArguments {
  @Flag(help: "Continue the study although an upgrade of heatsweep has changed the training. The report says so.")
  var mixTrainingVersions = false
}
