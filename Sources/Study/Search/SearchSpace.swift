/// A hyperparameter and the distribution from which its values are sampled.
package struct SearchDimension: Codable, Sendable, Hashable {
  /// The path of the setting, such as `mitigation.weight`.
  package let name: String

  package let distribution: Distribution

  package init(_ name: String, _ distribution: Distribution) {
    self.name = name
    self.distribution = distribution
  }
}

/// The hyperparameters that are sampled for each trial. A point of the space is an array with one coordinate from 0 to
/// 1 per dimension.
///
/// The space is conditional: a categorical choice can make other dimensions inactive, as `optimizer: lbfgs` does to the
/// learning rate. A trial has no values for its inactive dimensions.
package struct SearchSpace: Codable, Sendable, Equatable {
  /// The part of a search space that belongs to one combination of categorical choices. All points of a subspace have
  /// the same active dimensions.
  package struct Subspace: Codable, Sendable, Equatable {
    /// The categorical values that define the subspace, by the path of their setting.
    package let choices: SettingValues

    /// The indices in `SearchSpace.dimensions` of the subspace's active dimensions, at most one per setting.
    package let dimensions: [Int]

    package init(choices: SettingValues, dimensions: [Int]) {
      self.choices = choices
      self.dimensions = dimensions
    }
  }

  /// The dimensions of the space. A setting has several dimensions if its distribution depends on a categorical choice.
  package let dimensions: [SearchDimension]

  /// The subspaces, which partition the space: every point is in exactly one subspace.
  package let subspaces: [Subspace]

  package init(dimensions: [SearchDimension], subspaces: [Subspace]) {
    self.dimensions = dimensions
    self.subspaces = subspaces
  }

  /// Creates a space whose dimensions are always active.
  package init(_ dimensions: [SearchDimension] = []) {
    self.init(dimensions: dimensions, subspaces: [Subspace(choices: [:], dimensions: Array(dimensions.indices))])
  }

  package var isEmpty: Bool { dimensions.isEmpty }

  /// Returns whether the space samples the setting with the given path, such as `mitigation.weight`.
  package func contains(_ setting: String) -> Bool {
    dimensions.contains { $0.name == setting }
  }

  /// Returns the values of the active dimensions at a point.
  package func values(at point: [Double]) -> SettingValues {
    var values: SettingValues = [:]
    for index in subspaces[subspaceIndex(containing: point)].dimensions {
      values[dimensions[index].name] = dimensions[index].distribution.value(at: point[index])
    }
    return values
  }

  /// Returns the index in `subspaces` of the subspace from which exactly `values` can be sampled; `nil` if there is
  /// none.
  package func subspaceIndex(of values: SettingValues) -> Int? {
    subspaces.firstIndex { subspace in
      subspace.choices.allSatisfy { values[$0.key] == $0.value } && subspace.dimensions.count == values.count
        && subspace.dimensions.allSatisfy { position(of: values, inDimension: $0) != nil }
    }
  }

  /// Converts hyperparameter values to a point, as the inverse of `values(at:)`. Numbers outside their range, as after
  /// the range was narrowed, get extrapolated coordinates. Returns `nil` if `values` lacks an active dimension, or has
  /// a category that the space lacks.
  func point(of values: SettingValues) -> [Double]? {
    let similar = subspaces.firstIndex {
      $0.choices.allSatisfy { values[$0.key] == $0.value || $0.value.number != nil }
    }
    guard let subspace = subspaceIndex(of: values) ?? similar else { return nil }
    var point = inactivePositions
    for index in subspaces[subspace].dimensions {
      let dimension = dimensions[index]
      guard let position = values[dimension.name].flatMap(dimension.distribution.extendedPosition) else { return nil }
      point[index] = position
    }
    return point
  }

  /// The coordinate that each dimension has while it is inactive: 0.5 for a numeric dimension, and 0 for an unordered
  /// categorical dimension, where 0 differs from the snapped coordinates of all categories.
  private var inactivePositions: [Double] { dimensions.map { $0.distribution.isOrdered ? 0.5 : 0 } }

  /// Clamps a point to the unit cube and rounds it to its canonical form, so that points with the same hyperparameter
  /// values become equal.
  func snapped(_ point: [Double]) -> [Double] {
    let point = point.map { min(max($0, 0), 1) }
    var snapped = inactivePositions
    for index in subspaces[subspaceIndex(containing: point)].dimensions {
      snapped[index] = dimensions[index].distribution.snapped(point[index])
    }
    return snapped
  }

  private func position(of values: SettingValues, inDimension index: Int) -> Double? {
    values[dimensions[index].name].flatMap(dimensions[index].distribution.position)
  }

  package func subspaceIndex(containing point: [Double]) -> Int {
    let containing = subspaces.dropLast().firstIndex { subspace in
      subspace.dimensions.allSatisfy { index in
        guard let choice = subspace.choices[dimensions[index].name] else { return true }
        return dimensions[index].distribution.value(at: point[index]) == choice
      }
    }
    return containing ?? subspaces.count - 1
  }
}

extension SearchSpace {
  /// Decodes a search space from a file or a message, and throws if the space is invalid, since sampling would crash.
  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: CodingKeys.self)
    let dimensions = try container.decode([SearchDimension].self, forKey: .dimensions)
    let subspaces = try container.decode([Subspace].self, forKey: .subspaces)
    guard dimensions.allSatisfy(\.distribution.isValid), !subspaces.isEmpty,
      subspaces.flatMap(\.dimensions).allSatisfy(dimensions.indices.contains)
    else {
      throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: "invalid search space"))
    }
    self.init(dimensions: dimensions, subspaces: subspaces)
  }
}
