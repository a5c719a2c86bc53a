import Files
import Studies

/// An action that a report recommends to its readers.
enum NextStep {
  case resume
  case retry
  case trainMoreModels(perArm: Int)
  case testExternally
  case predict(experiment: String?, arm: String)
  case checkImages
  case useOwnImages

  init(_ verdict: Verdict, in analysis: Analysis) {
    let modelCounts = verdict.rows.compactMap { row -> Int? in
      switch row.outcome {
      case .undecided(.modelsPerArm(let count)), .undecided(.allFolds(let count)): row.comparison.isAhead ? count : nil
      default: nil
      }
    }
    let neededModelCount = modelCounts.min() ?? 0
    let needsMoreModels = neededModelCount > verdict.experiment.settings.trialsPerArm
    let isCustom = verdict.experiment.source.customDataset != nil
    let experiment = analysis.experiments.count > 1 ? verdict.experiment.name : nil
    self =
      switch verdict.answer {
      case .unfinished: .resume
      case _ where analysis.counts.failed > 0: .retry
      case .noModels, .guessing: .checkImages
      case .notCompared where verdict.reference.included.isEmpty: .checkImages
      case .possibleImprovement where needsMoreModels, .bestBet where needsMoreModels:
        .trainMoreModels(perArm: neededModelCount)
      case _ where !isCustom: .useOwnImages
      case _ where !verdict.metric.scope.contains(.external): .testExternally
      default: .predict(experiment: experiment, arm: verdict.chosenArm.name)
      }
  }

  /// The purpose as a phrase, and the command, which has placeholders for paths that are `nil`.
  func text(directory: String?, studyFile: String?) -> (purpose: String, command: String) {
    let directory = directory?.shellWord ?? "DIRECTORY"
    let studyFile = studyFile?.shellWord ?? "STUDY"
    switch self {
    case .resume: return ("unless the study is running, resume it", "heatsweep run \(directory)")
    case .retry: return ("run the failed trials again", "heatsweep run \(directory) --retry-failed")
    case .trainMoreModels(let count):
      let command = "heatsweep run \(studyFile) --output \(directory)"
      return ("set `trials_per_arm: \(count)`, and train the new models", command)
    case .testExternally: return ("test on images from another source", "heatsweep test \(directory) FOLDER")
    case .predict(let experiment, let arm):
      let experimentOption = experiment.map { " --experiment \($0.shellWord)" } ?? ""
      return ("classify new images", "heatsweep predict \(directory) IMAGES\(experimentOption) --arm \(arm.shellWord)")
    case .checkImages:
      return ("look at the images and labels as the models see them", "heatsweep check \(studyFile)")
    case .useOwnImages: return ("try your own images, in a folder per class", "heatsweep run FOLDER")
    }
  }
}
