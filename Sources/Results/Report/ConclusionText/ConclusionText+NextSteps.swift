import Conclusions
import Documents
import Files
import Foundation

extension ConclusionText {
  /// Returns the purpose of a step as a phrase, and its command, which has placeholders for paths that are `nil`.
  func text(of step: NextStep, directory: String?, studyFile: String?) -> (purpose: String, command: String) {
    let directory = directory?.shellWord ?? "DIRECTORY"
    let studyFile = studyFile?.shellWord ?? "STUDY"
    // Commands take all labels at once.
    let option = isOnlyExperimentOfFile ? "" : " --experiment \(experiment.baseName.shellWord)"
    let predict = "heatsweep predict \(directory) IMAGES\(option)"
    let run = "heatsweep run \(studyFile) --output \(directory)"
    let runAgain = "heatsweep run \(studyFile) --output NEW_DIRECTORY"
    // A folder per class cannot hold several labels. Their counterexamples are added to the dataset itself.
    let retrain = source.label == nil ? "heatsweep run FOLDER --counterexamples IMAGES" : runAgain
    switch step {
    case .resume: return ("unless the study is running, resume it", "heatsweep run \(directory)")
    case .retry: return ("run the failed trials again", "heatsweep run \(directory) --retry-failed")
    case .trainMoreModels(let count):
      return ("set `\(experiment.comparedTrials.field): \(count)`, and train the new models", run)
    case .addFinalTrials: return ("add `final_trials: 5`, to train each winner with five new seeds", run)
    case .runFullStudy: return ("run the full study, without --trials or `subset`", run)
    case .testExternally: return ("test on images from another source", "heatsweep test \(directory) FOLDER")
    case .testWithout(let property):
      return ("test on images whose \(property) does not reveal the class", "heatsweep test \(directory) FOLDER")
    case .markObjects:
      return ("if the images show small objects, mark them", "heatsweep masks FOLDER --size 448 --web 8080")
    case .compareSplits:
      return ("find out how the test images differ from the training images", "heatsweep check \(studyFile)")
    case .checkImages:
      return ("look at the images and labels as the models see them", "heatsweep check \(studyFile)")
    case .changeLearningRate(let rate):
      let rates = [rate / 30, rate / 5, min(rate * 5, 1)].map { String(format: "%.1g", $0) }.joined(separator: ", ")
      return ("since the training loss has not fallen, try `learning_rate: [\(rates)]`", runAgain)
    case .replaceRandomLayers(let arm):
      return ("set \(experiment.arms.first { $0.name == arm }?.fixForRandomWeights ?? "`weights`")", runAgain)
    case .useOwnImages: return ("replace this demo by your own images, in a folder per class", "heatsweep run FOLDER")
    case .predict: return ("classify new images", predict)
    case .export: return ("export the model", "heatsweep export \(directory)\(option)")
    case .predictInstead(let arm):
      return ("classify such images with \(arm.inQuotes)", "\(predict) --arm \(arm.shellWord)")
    case .keep(let arm, let test):
      let subject = if case .worstGroups(let name) = test { name.inQuotes } else { "the background" }
      return ("if \(subject) is legitimate evidence, keep \(arm.inQuotes)", "\(predict) --arm \(arm.shellWord)")
    case .adjust(let column, let isGroup):
      let setting = isGroup ? "" : "set `group: \(YAMLText.scalar(column))` in `data`, and "
      let arm = "`{name: adjusted, mitigation: group_adjustment}`"
      return ("if \(column.inQuotes) should not decide the class, \(setting)add \(arm) to `arms`", run)
    case .addMitigation:
      return ("if the background should not count, add an arm with `mitigation: recommended`", run)
    case .correctRegions:
      return ("check that the regions show the objects, and correct them", "heatsweep masks FOLDER --web 8080")
    case .addCounterexamples: return ("train with ten images per class in other backgrounds", retrain)
    case .trainOnExternalImages: return ("train with some images from that source, ten or more per class", retrain)
    }
  }
}
