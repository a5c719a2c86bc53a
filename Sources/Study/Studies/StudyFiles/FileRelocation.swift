import Datasets
import Foundation

/// Finds the images and weights of a stored study that were moved. It only proposes paths: the files are compared with
/// their digests when they are read.
package struct FileRelocation: Sendable {
  /// The maximum number of levels above the output directory at which files are searched for.
  private static let maxLevels = 3

  private let folders: [URL]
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

  /// A folder that the user names is the new location of the study's own images, and never that of a test set.
  package func relocated(_ dataset: ExternalDataset) -> ExternalDataset {
    namedFolder == nil ? replacingPaths(in: dataset) : dataset
  }

  private func relocated(_ experiment: Experiment) -> Experiment {
    var experiment = experiment
    experiment.source = replacingPaths(in: experiment.source)
    experiment.arms = experiment.arms.map(relocated)
    return experiment
  }

  private func relocated(_ arm: Arm) -> Arm {
    var arm = arm
    arm.updateAlternatives { $0.weights = $0.weights.map(replacingPaths) }
    return arm
  }

  /// The first path in a value that leads to no file; `nil` if there is none.
  package static func missingPath(in value: some Encodable) -> String? {
    missingPaths(in: json(value)).first?.path
  }

  /// Works on the encoded value, since each layout of datasets has other fields with paths.
  private func replacingPaths<Value: Codable>(in value: Value) -> Value {
    let original = Self.json(value)
    var json = original
    for (literal, path) in Self.missingPaths(in: original) {
      if let found = newPath(for: path) { json.replace(literal, with: Self.json(found)) }
    }
    guard json != original else { return value }
    return (try? JSONDecoder().decode(Value.self, from: Data(json.utf8))) ?? value
  }

  /// The path with the longest end in common with the old one; `nil` if there is none.
  private func newPath(for path: String) -> String? {
    let components = path.split(separator: "/")
    let candidates = components.indices.lazy.flatMap { start in
      folders.map { $0.appending(path: components[start...].joined(separator: "/")).path }
    }
    if let existing = candidates.first(where: { FileManager.default.fileExists(atPath: $0) }) { return existing }
    let isFolder = URL(filePath: path).pathExtension.isEmpty
    return isFolder ? namedFolder?.path : nil
  }

  private static func missingPaths(in json: String) -> [(literal: Substring, path: String)] {
    // Most datasets are generated, and have no paths.
    guard json.contains("\"/") else { return [] }
    return json.matches(of: /"(?:[^"\\]|\\.)*"/).map(\.output).filter { $0.hasPrefix("\"/") }.compactMap { literal in
      guard let path = try? JSONDecoder().decode(String.self, from: Data(literal.utf8)) else { return nil }
      return FileManager.default.fileExists(atPath: path) ? nil : (literal, path)
    }
  }

  private static func json(_ value: some Encodable) -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return String(decoding: (try? encoder.encode(value)) ?? Data(), as: UTF8.self)
  }
}
