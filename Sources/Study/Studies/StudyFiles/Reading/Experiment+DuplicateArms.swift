import Documents
import Files
import Foundation

extension Experiment {
  /// Throws if two grid points are written differently but give the same arm, such as `none` and `{rotation: 0}`.
  /// Separately named arms are allowed to be identical, since comparing them shows how much results vary.
  func checkForDuplicateGridPoints(readFrom armFields: [ArmFields]) throws {
    var gridPointsByJSON: [Data: GridPoint] = [:]
    for (arm, fields) in zip(arms, armFields.map(\.fields)) {
      guard let gridPoint = arm.search.gridPoint else { continue }
      var canonical = Arm(name: arm.baseName, search: arm.search, alternatives: arm.alternatives.map(\.canonicalForm))
      canonical.search.gridPoint = nil
      let json = try JSONEncoder.stable.encode(canonical)
      guard let earlier = gridPointsByJSON.updateValue(gridPoint, forKey: json) else { continue }
      let firstDifference = zip(gridPoint.values, earlier.values).first { $0 != $1 }
      guard let (value, earlierValue) = firstDifference else { continue }
      let texts = [value, earlierValue].map { DocumentField.quoted($0.text) }
      throw (fields[SettingPath(value.setting).root] ?? fields.mapping).error(
        "\(texts[0]) gives the same arm as \(texts[1]); remove one of them")
    }
  }
}

extension TrainingSettings {
  /// A normalized form for detecting duplicates, which ignores what does not affect training: file
  /// paths, the order of lists, and the overall scale of the class weights.
  fileprivate var canonicalForm: TrainingSettings {
    var settings = self
    settings.recommendation = []
    settings.weights?.path = ""
    settings.targetLayers.sort()
    settings.augmentation.flips.sort { $0.rawValue < $1.rawValue }
    for index in mitigations.indices {
      settings.mitigations[index].targetLayers.sort()
    }
    if case .values(let values) = classWeights {
      settings.classWeights = Set(values).count == 1 ? .equal : .values(values.map { $0 / values[0] })
    }
    return settings
  }
}
