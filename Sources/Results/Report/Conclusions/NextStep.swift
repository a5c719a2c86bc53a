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
  case export(Leaderboard)
  case checkImages
  case useOwnImages

  /// The use of the arm that is adjusted for a column.
  case predictAdjusted(column: String, experiment: String?, arm: String)

  /// The training of such an arm.
  case adjust(column: String, isGroup: Bool)

  /// The use of the arm that is trained to ignore the surroundings of the objects.
  case predictFromObjects(experiment: String?, arm: String)

  /// Creates the step for readers who know that the surroundings are a shortcut; `nil` unless they reveal the class.
  init?(curingSurroundingsIn verdict: Verdict, of analysis: Analysis) {
    // An external test set shows by itself which arm to use.
    guard !verdict.metric.scope.contains(.external), let revealing = verdict.experiment.revealingSurroundings else {
      return nil
    }
    let experiment = analysis.experiments.count > 1 ? verdict.experiment.name : nil
    self = .predictFromObjects(experiment: experiment, arm: revealing.arm.name)
  }

  /// Creates the step for readers who know that a column is a shortcut; `nil` if there is no such column.
  /// - Parameter columns: those of one experiment.
  init?(curing columns: [ColumnAnalysis], in analysis: Analysis) {
    if let adjusted = columns.first(where: { !$0.adjustments.isEmpty }) {
      let experiment = analysis.experiments.count > 1 ? adjusted.experiment.name : nil
      // The validation images choose, and an arm that is shown to make the groups worse is no cure.
      let names = adjusted.adjustments.filter { $0.balanced?.interval?.upper ?? 0 >= 0 }.map(\.comparison.arm.name)
      guard let arm = adjusted.experiment.ranking.best(where: { names.contains($0.name) })?.arm.name else { return nil }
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
    let path = directory
    let directory = path?.shellWord ?? "DIRECTORY"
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
    case .export(let leaderboard):
      return ("export the best configuration", leaderboard.exportCommand(directory: path) ?? "")
    case .predictAdjusted(let column, let experiment, let arm):
      let purpose = "if “\(column)” should not decide the class, use “\(arm)” instead, which is trained against it"
      return (purpose, predictCommand(experiment, arm))
    case .predictFromObjects(let experiment, let arm):
      return ("if the surroundings should not decide the class, use “\(arm)”", predictCommand(experiment, arm))
    case .adjust(let column, let isGroup):
      let setting = isGroup ? "" : "set `group: \(YAMLText.scalar(column))` in `data`, and "
      let arm = "`{name: adjusted, mitigation: group_adjustment}`"
      let purpose = "if “\(column)” should not decide the class, \(setting)add \(arm) to `arms`"
      return (purpose, "heatsweep run \(studyFile) --output \(directory)")
    case .checkImages:
      return ("look at the images and labels as the models see them", "heatsweep check \(studyFile)")
    case .useOwnImages: return ("replace this demo by your own images, in a folder per class", "heatsweep run FOLDER")
    }
  }
}

extension StudyReport {
  /// The steps that the terminal and the page recommend: the main one, and at most one that cures a shortcut or exports
  /// the winner of a search.
  var nextSteps: [NextStep] {
    guard let verdict else { return [] }
    let main = NextStep(verdict, in: analysis, of: study)
    let cure =
      NextStep(curing: columns(of: verdict.experiment), in: analysis)
      ?? NextStep(curingSurroundingsIn: verdict, of: analysis)
    switch (main, cure, search) {
    // The column explains the errors, so that the labels need no check.
    case (.checkImages, let cure?, _) where shortcut?.column != nil: return [cure]
    case (_, let cure?, _): return [main, cure]
    case (.checkImages, nil, _), (.resume, nil, _), (_, nil, nil): return [main]
    case (.retry, nil, let search?): return [main, .export(search)]
    case (_, nil, let search?) where search.rankingCaveat != nil: return [main, .export(search)]
    case (_, nil, let search?): return [.export(search), main]
    }
  }
}
