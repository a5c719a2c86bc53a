import ArgumentParser

/// The option to skip unusable image files instead of failing, in every command that reads images.
struct SkipDamagedOption: ParsableArguments {
  @Flag(help: "Leave out images that cannot be used, such as damaged files.")
  var skipDamaged = false
}
