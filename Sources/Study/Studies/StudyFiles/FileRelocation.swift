import DatasetSources
import Datasets
import Foundation

/// A search for images and weights that were moved after a study was saved. The search only proposes paths; the files
/// are verified against their digests when they are read.
package struct FileRelocation: Sendable {
  /// The number of parent directories of the output directory in which moved files are searched for.
  private static let maxLevels = 3

  private let searchedFolders: [URL]

  /// The value of `--data`, if any: a folder that contains the files, or the folder of the images itself.
  private let dataFolder: URL?

  /// - Parameter output: the output directory, which was usually moved together with the study file and its images.
  package init(near output: URL, dataFolder: URL? = nil) {
    self.dataFolder = dataFolder?.absoluteURL.standardizedFileURL
    let parents = sequence(first: output.absoluteURL.standardizedFileURL) { $0.deletingLastPathComponent() }
    // The Python package stores datasets in the output directory, which may have been renamed since.
    let inputs = output.absoluteURL.standardizedFileURL.appending(path: "inputs")
    searchedFolders = self.dataFolder.map { [$0] } ?? Array(parents.dropFirst().prefix(Self.maxLevels)) + [inputs]
  }

  package func relocated(_ trial: Trial) -> Trial {
    var trial = trial
    trial.experiment = relocated(trial.experiment)
    relocate(&trial.settings)
    return trial
  }

  package func relocated(_ study: Study) -> Study {
    var study = study
    study.experiments = study.experiments.map(relocated)
    study.external = study.external.map(relocated)
    return study
  }

  /// Returns an external test set with its paths updated. With `--data`, the test set is returned unchanged.
  package func relocated(_ dataset: ExternalDataset) -> ExternalDataset {
    guard dataFolder == nil else { return dataset }
    var dataset = dataset
    dataset.path = location(of: dataset.path)
    dataset.layout = dataset.layout?.mappingPaths { location(of: $0) }
    dataset.maskFolder = dataset.maskFolder.map { location(of: $0) }
    return dataset
  }

  private func relocated(_ experiment: Experiment) -> Experiment {
    var experiment = experiment
    if var dataset = experiment.source.customDataset {
      // A renamed image folder cannot be found by its old name, so `--data` is then taken to be that folder itself.
      let root = dataset.settings.source.layout?.root
      dataset.settings = dataset.settings.mappingPaths { location(of: $0, fallback: $0 == root ? dataFolder : nil) }
      experiment.source = .custom(dataset)
    }
    for index in experiment.arms.indices { experiment.arms[index].updateAlternatives(relocate) }
    return experiment
  }

  private func relocate(_ settings: inout TrainingSettings) {
    if let path = settings.weights?.path { settings.weights?.path = location(of: path) }
  }

  /// Returns the first path in the settings that does not exist; `nil` if all exist.
  package static func missingPath(in settings: DatasetSettings) -> String? {
    var paths: [String] = []
    _ = settings.mappingPaths { path in
      paths.append(path)
      return path
    }
    return paths.first(where: isMissing)
  }

  /// Returns the current location of a file, which is `path` itself if that exists. Otherwise, the result is the file
  /// in `searchedFolders` that shares the most trailing path components with `path`. If there is no such file, the
  /// result is `fallback`, or else `path`.
  private func location(of path: String, fallback: URL? = nil) -> String {
    guard Self.isMissing(path) else { return path }
    let components = path.split(separator: "/")
    let candidates = components.indices.lazy.flatMap { start in
      searchedFolders.map { $0.appending(path: components[start...].joined(separator: "/")).path }
    }
    return candidates.first { FileManager.default.fileExists(atPath: $0) } ?? fallback?.path ?? path
  }

  /// Returns whether `path` is an absolute path that does not exist. Other strings are not paths of files, since
  /// resolving a study makes all file paths absolute.
  private static func isMissing(_ path: String) -> Bool {
    path.hasPrefix("/") && !FileManager.default.fileExists(atPath: path)
  }
}
