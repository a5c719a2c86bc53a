import ArgumentParser

/// The option that decides about `UnusableFiles`, in every command that reads images.
struct SkipOption: ParsableArguments {
  @Flag(help: "Leave out images that cannot be used, such as damaged files or images whose masks do not fit.")
  var skipDamaged = false
}
