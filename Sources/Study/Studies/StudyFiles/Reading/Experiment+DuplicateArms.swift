import Documents
import Files
import Foundation

extension Experiment {
  /// Throws if two grid points are written differently but give the same arm, such as `none` and `{rotation: 0}`.
  /// Separately named arms are allowed to be identical, since comparing them shows how much results vary.
  func checkForDuplicateGridPoints(readFrom armFields: [ArmFields]) throws {
    // Defaults depend on the images and the model, so that arms can be compared only after these have been read.
    guard source.format.isResolved else { return }
    var gridPointsByJSON: [Data: GridPoint] = [:]
    for (arm, fields) in zip(arms, armFields.map(\.fields)) where arm.alternatives.allSatisfy(\.model.isResolved) {
      guard let gridPoint = arm.sweep else { continue }
      let json = try JSONEncoder.stable.encode(arm.alternatives.map(\.canonicalForm))
      guard let earlier = gridPointsByJSON.updateValue(gridPoint, forKey: json) else { continue }
      let firstDifference = zip(gridPoint.values, earlier.values).first { $0 != $1 }
      guard let (value, earlierValue) = firstDifference else { continue }
      let texts = [value, earlierValue].map { DocumentField.quoted($0.text) }
      throw (fields[SettingPath(value.setting).root] ?? fields.mapping).error(
        "\(texts[0]) gives the same arm as \(texts[1]); remove one of them")
    }
  }
}

extension Arm {
  /// The arm in a normalized form for detecting duplicates. The form ignores what does not affect training: names, file
  /// paths, the order of lists, and the overall scale of the class weights.
  fileprivate var canonicalForm: Arm {
    var arm = self
    arm.name = baseName
    arm.sweep = nil
    arm.recommendation = []
    if weights?.isResolved == true { arm.weights?.path = "" }
    arm.targetLayers.sort()
    arm.augmentation.flips.sort { $0.rawValue < $1.rawValue }
    for index in mitigations.indices {
      arm.mitigations[index].targetLayers.sort()
    }
    if case .values(let values) = classWeights {
      arm.classWeights = Set(values).count == 1 ? .equal : .values(values.map { $0 / values[0] })
    }
    return arm
  }
}
