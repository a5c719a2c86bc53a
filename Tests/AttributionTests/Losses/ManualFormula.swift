import Attribution
import Autodiff
import Foundation
import TestKit
import Testing

/// Returns the formula that the manual's `losses.md` gives for a published loss, by its name in golden files.
func manualFormula(_ name: String) throws -> Formula {
  let page = repositoryRoot.appending(path: "Sources/Interface/HeatsweepKit/Manual.docc/losses.md")
  let arms = try String(contentsOf: page, encoding: .utf8).matches(of: /- name: (\w+)\s+mitigation:\s+formula: "(.*)"/)
  let formula = try Formula(String(try #require(arms.first { $0.1 == name }).2))
  // A study file would reject a formula that fails this check.
  try formula.checkOnExamples()
  return formula
}

/// Returns a built-in loss or a formula of the manual, by its name in golden files.
func mapFunction(_ name: String) throws -> any MapFunction {
  if name == "mask" { return try manualFormula(name) }
  return try heatmapLoss(name)
}

extension MapFunction {
  /// Computes the loss of each sample, for a function of one map.
  func losses(map: Tensor, outside: Tensor) -> Tensor {
    perSample(Dictionary(uniqueKeysWithValues: maps.map { ($0, MaskedMap($0, values: map, outside: outside)) }))
  }
}
