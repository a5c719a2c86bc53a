import DatasetSources
import Datasets
import Files
import Foundation

extension Trial {
  /// A key that is equal for trials whose training gives the same model. The evaluation may differ, since it can be
  /// repeated.
  package var identity: String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    // The values of a valid trial can be encoded.
    return sha256((try? encoder.encode(training)) ?? Data())
  }

  package func hasSameTraining(as other: Trial) -> Bool {
    training == other.training
  }

  /// A copy of the trial with fixed values for all properties that do not affect training. New properties are part of
  /// the identity by default.
  private var training: Trial {
    var trial = self
    // Results on other devices differ only by rounding, and the report names the device.
    trial.number = 0
    trial.id = ""
    trial.requiredDevice = nil
    trial.experiment.name = ""
    trial.experiment.trialsPerArm = 0
    trial.experiment.arms = []
    trial.experiment.minValidationAccuracy = 0
    trial.experiment.minSelectionAccuracy = nil
    trial.experiment.evaluation = .activationMaps
    trial.experiment.precision = nil
    // Files are identified by their digests.
    trial.experiment.source.removePaths()
    trial.experiment.weights = weights
    trial.arm.initialWeights = nil
    trial.experiment.weights?.path = ""
    trial.arm.name = ""
    trial.arm.sweep = nil
    trial.arm.recommendedIndex = nil
    // A study file may state this default or leave it out.
    if arm.batchNorm == .batch { trial.arm.batchNorm = nil }
    // The experiment of a trial has the model of its arm.
    trial.arm.model = nil
    let searchedRanges = arm.ranges(of: .bayesian)
    trial.arm.ranges = searchedRanges.isEmpty ? nil : searchedRanges
    // The trial contains the sampled values, unless a search chooses them when the trial begins.
    if !arm.learningRate.isChosenBySearch {
      trial.arm.learningRate = .grid([])
      for index in arm.mitigations.indices {
        trial.arm.mitigations[index].weightRange = nil
      }
    }
    return trial
  }

  /// The fields of the study file that lead to different models in two trials, with short values: `epochs (3, now 5)`.
  package func trainingChanges(since old: Trial) -> [String] {
    // All random numbers and sampled values depend on the seed.
    guard seed == old.seed else { return ["seed"] }
    let settings = training.settings
    let oldSettings = old.training.settings
    var changes: [(field: String, values: String?)] = []
    let paths = Set(settings.keys).union(oldSettings.keys).sorted { $0.lexicographicallyPrecedes($1) }
    for path in paths where settings[path] != oldSettings[path] {
      let field = Self.fieldName(path)
      let values = [oldSettings[path], settings[path]].compactMap(\.self)
      // If a field has several changed values, such as a list, only its name is returned.
      if let index = changes.firstIndex(where: { $0.field == field }) {
        changes[index].values = nil
      } else {
        let isShort = values.count == 2 && values.allSatisfy { $0.count <= 24 }
        changes.append((field, isShort ? " (\(values[0]), now \(values[1]))" : nil))
      }
    }
    return changes.map { $0.field + ($0.values ?? "") }
  }

  /// All values by their paths in the encoded trial.
  private var settings: [[String]: String] {
    var settings: [[String]: String] = [:]

    func add(_ value: Any, _ path: [String]) {
      if let object = value as? [String: Any] {
        for (key, value) in object {
          add(value, path + [key])
        }
      } else if let list = value as? [Any] {
        for (index, value) in list.enumerated() {
          add(value, path + ["\(index)"])
        }
      } else {
        settings[path] = "\(value)"
      }
    }

    if let data = try? JSONEncoder().encode(self), let object = try? JSONSerialization.jsonObject(with: data) {
      add(object, [])
    }
    return settings
  }

  /// The field of the study file that a value in the encoded trial comes from.
  private static func fieldName(_ path: [String]) -> String {
    let names = path.first == "arm" || path.first == "experiment" ? Array(path.dropFirst()) : path
    switch names.first {
    case "source": return names.contains("custom") ? "data" : "scenario"
    case "learningRateSchedule": return "lr_schedule"
    case "usesBFloat16": return "precision"
    case "inputNormalization": return "preprocessing"
    case "mitigation" where names.count > 1:
      // In a list, the name of a field follows the index.
      return "mitigation." + (names.dropFirst().first { Int($0) == nil } ?? "").snakeCase
    case let name?: return name.snakeCase
    case nil: return ""
    }
  }
}

extension String {
  fileprivate var snakeCase: String {
    map { character -> String in character.isUppercase ? "_\(character.lowercased())" : String(character) }.joined()
  }
}

extension ImageSource {
  /// Removes the paths of datasets that are identified by a digest.
  fileprivate mutating func removePaths() {
    switch self {
    case .generated(let generator): self = .generated(generator.withoutPath)
    case .custom(var dataset):
      // The settings and the seed determine the images, and thereby the digest.
      dataset.settings = DatasetSettings(source: .folder(path: ""))
      dataset.seed = 0
      self = .custom(dataset)
    }
  }
}
