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

  func validate() throws {
    if images == nil, masks != nil { throw ValidationError("--masks needs --images") }
  }

  func dataset(at path: String) -> ExternalDataset {
    var dataset = ExternalDataset(path: path)
    dataset.patterns = images.map { PatternSource(root: path, images: $0, masks: masks) }
    return dataset
  }
}
