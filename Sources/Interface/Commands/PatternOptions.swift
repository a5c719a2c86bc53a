import ArgumentParser
import DatasetSources

/// The options that select the images of a folder, and find their classes, by their paths.
struct PatternOptions: ParsableArguments {
  @Option(help: .value("regex", "For a folder of images: read only those whose paths match."), transform: pattern)
  var files: PathPattern?

  @Option(
    help: .value("regex", #"For a folder of images: finds the class in the path of each, such as '_(\d)\.png'."#),
    transform: pattern)
  var labels: PathPattern?
}

private func pattern(_ text: String) throws -> PathPattern {
  guard let pattern = PathPattern(text) else { throw ValidationError("expected a regular expression") }
  return pattern
}
