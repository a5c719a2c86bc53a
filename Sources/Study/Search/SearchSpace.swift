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
    sample(at: point, given: [:]).values
  }

  /// Returns some given values, completed by those at a point, and the index in `subspaces` of their subspace.
  ///
  /// Among the subspaces that can sample the given values, the one that shares most choices with the point is used.
  /// - Precondition: `canSample(given)`.
  package func sample(at point: [Double], given: SettingValues) -> (subspace: Int, values: SettingValues) {
    func differenceCount(_ index: Int) -> Int {
      let own = subspaces[index]
      return own.dimensions.count { dimension in
        let choice = own.choices[dimensions[dimension].name]
        return choice != nil && choice != dimensions[dimension].distribution.value(at: point[dimension])
      }
    }

    let candidates = subspaces.indices.filter { canSample(given, in: subspaces[$0]) }
    guard let index = candidates.min(by: { differenceCount($0) < differenceCount($1) }) else {
      preconditionFailure("the search space cannot sample \(given)")
    }
    var values = given.merging(subspaces[index].choices) { value, _ in value }
    for dimension in subspaces[index].dimensions where values[dimensions[dimension].name] == nil {
      values[dimensions[dimension].name] = dimensions[dimension].distribution.value(at: point[dimension])
    }
    return (index, values)
  }

  /// Returns whether one trial can have all these values, and possibly others.
  package func canSample(_ values: SettingValues) -> Bool {
    subspaces.contains { canSample(values, in: $0) }
  }

  private func canSample(_ values: SettingValues, in subspace: Subspace) -> Bool {
    subspace.choices.allSatisfy { values[$0.key, default: $0.value] == $0.value }
      && subspace.dimensions.count { position(of: values, inDimension: $0) != nil } == values.count
  }

  /// Returns the index in `subspaces` of the subspace from which exactly `values` can be sampled; `nil` if there is
  /// none.
  package func subspaceIndex(of values: SettingValues) -> Int? {
    subspaces.firstIndex { $0.dimensions.count == values.count && canSample(values, in: $0) }
  }

  /// Converts hyperparameter values to a point, as the inverse of `values(at:)`; `nil` if they cannot be sampled.
  func point(of values: SettingValues) -> [Double]? {
    guard let subspace = subspaceIndex(of: values) else { return nil }
    var point = inactivePositions
    for index in subspaces[subspace].dimensions {
      point[index] = position(of: values, inDimension: index) ?? point[index]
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
    for index in subspaces[sample(at: point, given: [:]).subspace].dimensions {
      snapped[index] = dimensions[index].distribution.snapped(point[index])
    }
    return snapped
  }

  private func position(of values: SettingValues, inDimension index: Int) -> Double? {
    values[dimensions[index].name].flatMap(dimensions[index].distribution.position)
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
