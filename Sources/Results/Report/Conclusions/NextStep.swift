import Datasets
import Documents
import Files
import Studies

/// An action that a report recommends to its readers.
enum NextStep {
  case resume
  case retry
  case trainMoreModels(perArm: Int)
  case runFullStudy
  case testExternally
  case predict(experiment: String?, arm: String)
  case checkImages
  case useOwnImages

  /// The use of the arm that is adjusted for a column.
  case predictAdjusted(column: String, experiment: String?, arm: String)

  /// The training of such an arm.
  case adjust(column: String, isGroup: Bool)

  /// The use of the arm that is trained to ignore the surroundings of the objects.
  case predictFromObjects(experiment: String?, arm: String)

  /// Returns the steps for readers who know that the surroundings or a column are a shortcut.
  /// - Parameter columns: those of the verdict's experiment.
  static func cures(_ verdict: Verdict, columns: [ColumnAnalysis], in analysis: Analysis) -> [NextStep] {
    let experiment = analysis.experiments.count > 1 ? verdict.experiment.name : nil
    // An external test set shows by itself which arm to use.
    let revealing = verdict.metric.scope.contains(.external) ? nil : verdict.experiment.revealingSurroundings
    let objects = revealing.map { NextStep.predictFromObjects(experiment: experiment, arm: $0.arm.name) }
    return [objects, NextStep(curing: columns, in: analysis)].compactMap(\.self)
  }

  /// Creates the step for readers who know that a column is a shortcut; `nil` if there is no such column.
  /// - Parameter columns: those of one experiment.
  init?(curing columns: [ColumnAnalysis], in analysis: Analysis) {
    if let adjusted = columns.first(where: { !$0.adjustments.isEmpty }) {
      let experiment = analysis.experiments.count > 1 ? adjusted.experiment.name : nil
      let arm = adjusted.adjustments[0].comparison.arm.name
      self = .predictAdjusted(column: adjusted.column.name, experiment: experiment, arm: arm)
    } else if let followed = columns.first(where: { $0.isFollowed && $0.column.canBeAdjustedFor }),
      !followed.experiment.arms.contains(where: \.settings.adjustsForGroups),
      followed.experiment.source.customDataset?.settings.counterexampleFolder == nil
    {
      self = .adjust(column: followed.column.name, isGroup: followed.experiment.screening.group == followed.column.name)
    } else {
      return nil
    }
  }

  init(_ verdict: Verdict, in analysis: Analysis, of study: Study) {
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
      case .noModels, .guessing, .worseThanGuessing: .checkImages
      case .notCompared where verdict.reference.included.isEmpty: .checkImages
      case .possibleImprovement where needsMoreModels, .bestBet where needsMoreModels:
        study.subset?.trialsPerArm == nil ? .trainMoreModels(perArm: neededModelCount) : .runFullStudy
      case _ where !isCustom: .useOwnImages
      case _ where !verdict.metric.scope.contains(.external): .testExternally
      default: .predict(experiment: experiment, arm: verdict.chosenArm.name)
      }
  }

  /// The purpose as a phrase, and the command, which has placeholders for paths that are `nil`.
  func text(directory: String?, studyFile: String?) -> (purpose: String, command: String) {
    let directory = directory?.shellWord ?? "DIRECTORY"
    let studyFile = studyFile?.shellWord ?? "STUDY"

    func predictCommand(_ experiment: String?, _ arm: String) -> String {
      let experimentOption = experiment.map { " --experiment \($0.shellWord)" } ?? ""
      return "heatsweep predict \(directory) IMAGES\(experimentOption) --arm \(arm.shellWord)"
    }

    switch self {
    case .resume: return ("unless the study is running, resume it", "heatsweep run \(directory)")
    case .retry: return ("run the failed trials again", "heatsweep run \(directory) --retry-failed")
    case .trainMoreModels(let count):
      let command = "heatsweep run \(studyFile) --output \(directory)"
      return ("set `trials_per_arm: \(count)`, and train the new models", command)
    case .runFullStudy:
      return ("run the full study, without --trials or `subset`", "heatsweep run \(studyFile) --output \(directory)")
    case .testExternally: return ("test on images from another source", "heatsweep test \(directory) FOLDER")
    case .predict(let experiment, let arm): return ("classify new images", predictCommand(experiment, arm))
    case .predictAdjusted(let column, let experiment, let arm):
      return ("if “\(column)” is no true sign of the class, use the adjusted model", predictCommand(experiment, arm))
    case .predictFromObjects(let experiment, let arm):
      return ("if the surroundings are no true sign of the class, use “\(arm)”", predictCommand(experiment, arm))
    case .adjust(let column, let isGroup):
      let setting = isGroup ? "" : "set `group: \(YAMLText.scalar(column))` in `data`, and "
      let purpose =
        "if “\(column)” is no true sign of the class, \(setting)add an arm with `mitigation: group_adjustment`"
      return (purpose, "heatsweep run \(studyFile) --output \(directory)")
    case .checkImages:
      return ("look at the images and labels as the models see them", "heatsweep check \(studyFile)")
    case .useOwnImages: return ("try your own images, in a folder per class", "heatsweep run FOLDER")
    }
  }
}
