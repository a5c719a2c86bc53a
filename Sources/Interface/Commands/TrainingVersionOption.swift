import ArgumentParser

/// The option to resume a study that was started by a version of heatsweep that trains differently. Unlike most
/// options, it is not saved with the study's launch options, since the consent would then apply to later upgrades.
struct TrainingVersionOption: ParsableArguments {
  @Flag(
    help: "Continue although an upgrade has changed how models are trained. The report notes the mixed versions.")
  var mixTrainingVersions = false
}
