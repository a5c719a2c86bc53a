import Datasets
import Files
import Foundation

/// Finds the images and weights of a stored study that were moved. It only proposes paths: the files are compared with
/// their digests when they are read.
package struct FileRelocation: Sendable {
  /// The maximum number of levels above the output directory at which files are searched for.
  private static let maxLevels = 3

  /// The folders that are searched.
  private let folders: [URL]

  /// The folder that the user has given with `--data`; `nil` if there is none.
  private let namedFolder: URL?

  /// - Parameters:
  ///   - output: the output directory, which was usually moved together with the study file and its images.
  ///   - namedFolder: a folder that contains the files, or the new location of the folder of images itself.
  package init(near output: URL, namedFolder: URL? = nil) {
    self.namedFolder = namedFolder?.absoluteURL.standardizedFileURL
    let parents = sequence(first: output.absoluteURL.standardizedFileURL) { $0.deletingLastPathComponent() }
    folders = self.namedFolder.map { [$0] } ?? Array(parents.dropFirst().prefix(Self.maxLevels))
  }

  package func relocated(_ trial: Trial) -> Trial {
    var trial = trial
    trial.experiment = relocated(trial.experiment)
    trial.arm = relocated(trial.arm)
    return trial
  }

  package func relocated(_ study: Study) -> Study {
    var study = study
    study.experiments = study.experiments.map(relocated)
    study.external = study.external.map(relocated)
    return study
  }

  /// Returns a test set at its new location. It is not searched for in `namedFolder`, which has the study's own images.
  package func relocated(_ dataset: ExternalDataset) -> ExternalDataset {
    namedFolder == nil ? replacingPaths(in: dataset) : dataset
  }

  private func relocated(_ experiment: Experiment) -> Experiment {
    var experiment = experiment
    let root = experiment.source.customDataset?.settings.source.layout?.root
    experiment.source = replacingPaths(in: experiment.source, root: root)
    experiment.arms = experiment.arms.map(relocated)
    return experiment
  }

  private func relocated(_ arm: Arm) -> Arm {
    var arm = arm
    arm.updateAlternatives { alternative in
      alternative.weights = alternative.weights.map { replacingPaths(in: $0) }
    }
    return arm
  }

  /// Returns the first path in a value that does not exist; `nil` if all exist.
  package static func missingPath(in value: some Encodable) -> String? {
    missingPaths(inJSON: json(value)).first
  }

  /// Returns a value with the new locations of its missing files. It is edited as JSON, since each layout of datasets
  /// keeps its paths in other properties.
  /// - Parameter root: the folder of the images, if the value has one.
  private func replacingPaths<Value: Codable>(in value: Value, root: String? = nil) -> Value {
    let original = Self.json(value)
    var json = original
    for path in Self.missingPaths(inJSON: original) {
      // A path that no longer exists cannot be examined, so that the name has to tell whether it was a folder.
      let wasFolder = path == root || URL(filePath: path).pathExtension.isEmpty
      guard let newPath = search(for: path) ?? (wasFolder ? namedFolder?.path : nil) else { continue }
      json.replace(Self.json(path), with: Self.json(newPath))
    }
    guard json != original else { return value }
    return (try? JSONDecoder().decode(Value.self, from: Data(json.utf8))) ?? value
  }

  /// Returns the existing path in `folders` that has the longest common suffix with a path; `nil` if there is none.
  private func search(for path: String) -> String? {
    let components = path.split(separator: "/")
    let candidates = components.indices.lazy.flatMap { start in
      folders.map { $0.appending(path: components[start...].joined(separator: "/")).path }
    }
    return candidates.first { FileManager.default.fileExists(atPath: $0) }
  }

  /// Returns the strings in a JSON text that are absolute paths, as all stored paths are, and do not exist.
  private static func missingPaths(inJSON json: String) -> [String] {
    // Most generated datasets have no paths, which saves the slow regular expression for each of their trials.
    guard json.contains("\"/") else { return [] }
    let stringLiteral = /"(?:[^"\\]|\\.)*"/
    return json.matches(of: stringLiteral).map(\.output).filter { $0.hasPrefix("\"/") }
      .compactMap { try? JSONDecoder().decode(String.self, from: Data($0.utf8)) }
      .filter { !FileManager.default.fileExists(atPath: $0) }
  }

  private static func json(_ value: some Encodable) -> String {
    String(decoding: (try? JSONEncoder.stable.encode(value)) ?? Data(), as: UTF8.self)
  }
}
