import Conclusions
import Evaluation
import Studies

extension TaskAnalysis {
  /// Returns the sentence on what the tests for shortcuts in the images have left out; `nil` if they had the regions of
  /// objects, for a demo, and without models.
  func coverageNote(for conclusion: Conclusion) -> String? {
    let experiment = experiments[0]
    let arms = experiments.flatMap(\.arms)
    guard source.customDataset != nil, !arms.allSatisfy(\.included.isEmpty) else { return nil }
    guard !arms.contains(where: { RegionTest(of: $0) != nil }) else {
      return source.region.centerBox != nil && source.stampedClass == nil ? BorderText.limit : nil
    }
    let gap = "Without all tests, shortcuts in the images may go unnoticed."
    guard Set(conclusion.missingTests).isDisjoint(with: [.concepts, .editedImages]) else { return gap }
    guard experiment.concepts == nil else {
      return experiments.flatMap(\.followedCues).isEmpty
        ? "No cue is shown to mislead the model, which rules none out." : nil
    }
    let reason =
      if let obstacle = arms.obstacle(to: .swapAccuracy) ?? arms.obstacle(to: .robustAccuracy) {
        obstacle.text
      } else if source.region == .nowhere {
        "`region` is `none`"
      } else if source.region == .masks, !experiment.settings.evaluation.skipsRobustness {
        "the masks leave no region to exchange between the classes"
      } else if !experiment.settings.runsSwapTest {
        source.region == .masks ? "`robustness` and `swap_test` are off" : "`swap_test` is off; set it to `always`"
      } else {
        source.region == .attention
          ? "`region: attention` needs a pretrained transformer" : "the swap test has no result"
      }
    return "No test for shortcuts in the images could run, since no concepts were looked for, and \(reason)."
  }
}
