import Search

extension Study {
  /// An error message if an arm's search space is inconsistent with the arm's alternatives; otherwise `nil`.
  ///
  /// `trials()` and `applying(_:to:)` require consistent search spaces. Only a study that was decoded from a stored
  /// file needs this check.
  package var searchSpaceError: String? {
    experiments.flatMap(\.arms).flatMap(\.stages).first { !$0.fitsSearchSpace }.map {
      "arm `\($0.name)` does not fit its search space"
    }
  }
}

extension Arm {
  /// Whether there is exactly one alternative per subspace, each alternative accepts all numbers of its subspace, and
  /// the space contains the configurations to start from.
  fileprivate var fitsSearchSpace: Bool {
    guard alternatives.count == search.space.subspaces.count else { return false }
    guard search.startFrom.allSatisfy(search.space.canSample) else { return false }
    return zip(alternatives, search.space.subspaces).allSatisfy { alternative, subspace in
      subspace.dimensions.allSatisfy { alternative.acceptsNumbers(of: search.space.dimensions[$0]) }
    }
  }
}

extension TrainingSettings {
  /// Returns whether the bounds or numeric choices of a dimension are valid values of the corresponding setting.
  /// Returns `true` for a non-numeric setting.
  fileprivate func acceptsNumbers(of dimension: SearchDimension) -> Bool {
    guard let setting = NumericSetting(named: dimension.name) else { return true }
    let path = SettingPath(dimension.name)
    guard path.root != ArmSetting.mitigationName || mitigations.indices.contains(path.index) else { return false }
    let bounds = dimension.distribution.bounds.map { [$0.lowerBound, $0.upperBound] } ?? []
    return (bounds + dimension.distribution.choices.compactMap(\.number)).allSatisfy { number in
      guard !setting.isInteger || Int(exactly: number) != nil else { return false }
      var settings = self
      setting.apply(&settings, number)
      return setting.rangeError(settings) == nil
    }
  }
}
