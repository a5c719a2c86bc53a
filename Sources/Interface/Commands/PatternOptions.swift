import ArgumentParser
import DatasetSources
import Datasets

/// The options that select the images of a folder, and find their classes, by their paths.
struct PatternOptions: ParsableArguments {
  @Option(
    help: .value("pattern", "The paths of the images in the folder, such as 'cxr/{patient}_{label}.png'."),
    transform: WildcardPattern.init)
  var images: WildcardPattern?

  @Option(
    help: .value("pattern", "With --images, the paths of their masks, such as 'masks/{patient}_*.png'."),
    transform: WildcardPattern.init)
  var masks: WildcardPattern?

  // These options take the regular expressions of earlier versions.
  @Option(help: .private, transform: expression) var files: PathPattern?
  @Option(help: .private, transform: expression) var labels: PathPattern?

  func validate() throws {
    if images == nil, masks != nil { throw ValidationError("--masks needs --images") }
    if images != nil, files != nil || labels != nil { throw ValidationError("--images replaces --files and --labels") }
  }

  func dataset(at path: String) -> ExternalDataset {
    var dataset = ExternalDataset(path: path, filePattern: files, labelPattern: labels)
    dataset.patterns = images.map { PatternSource(root: path, images: $0, masks: masks) }
    return dataset
  }
}

private func expression(_ text: String) throws -> PathPattern {
  guard let pattern = PathPattern(text) else { throw ValidationError("expected a regular expression") }
  return pattern
}
