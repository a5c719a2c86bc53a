import ArgumentParser

/// The option to skip unusable image files instead of failing, in every command that reads images.
struct SkipDamagedOption: ParsableArguments {
  @Flag(help: "Leave out damaged files, and images whose masks do not match them.")
  var skipDamaged = false
}
