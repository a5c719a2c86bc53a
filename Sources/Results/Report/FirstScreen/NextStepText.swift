import Conclusions
import Documents
import Studies

extension NextStep {
  /// Returns the purpose of the step as a phrase, and its command.
  /// - Parameter fileText: the text of the study file, which tells whether a command, Python or the user wrote it.
  func text(for task: TaskAnalysis, in study: Study, fileText: String) -> (purpose: String, command: String) {
    let isFromPython = StudyFile.isFromPython(fileText)
    let folderCommand =
      isFromPython && study.experimentsByBaseName.count == 1
      ? "heatsweep run STUDY" : StudyFileChecksum.command(writing: fileText).map(StudyPaths.literal)
    let skipping = task.source.customDataset?.settings.skipsDamagedFiles == true ? " --skip-damaged" : ""
    let run = "heatsweep run STUDY\(skipping) --output DIRECTORY"
    let runAgain = "heatsweep run STUDY\(skipping) --output NEW_DIRECTORY"
    switch self {
    case .resume: return ("unless the study is running, resume it", "heatsweep run DIRECTORY")
    case .retry: return ("run the failed trials again", "heatsweep run DIRECTORY --retry-failed")
    case .completeTests: return ("unless the study is running, add the missing tests", "heatsweep run DIRECTORY")
    case .checkImages:
      return ("look at the images, labels and splits as the models see them", "heatsweep check STUDY\(skipping)")
    case .changeSettings(let suspects):
      let changes = suspects.map(\.advice).joined(separator: "; ")
      return ("if `heatsweep check` shows the right images and labels, try to \(changes)", runAgain)
    case .addMitigation: return ("add an arm with `mitigation: recommended`", run)
    case .ignore(let names):
      let choices = names.map { Int($0) != nil ? $0 : folderCommand == nil ? YAMLText.scalar($0) : $0.shellWord }
      let purpose = """
        look at the pictures in the report. Ignoring a sign of the disease does harm. If \(choices.list("or")) is an \
        artifact, put it in the place of CUES, with commas between several
        """
      guard let folderCommand else { return ("\(purpose), in a new arm with `mitigation: {ignore: [CUES]}`", run) }
      // A dictionary may have its own `subset`.
      let subset = StudySubset.isFromOptions(in: fileText) ? study.subset : nil
      let options = [
        subset?.trialsPerArm.map { "--trials \($0)" }, subset?.imagesPerSplit.map { "--images \($0)" },
        "--output DIRECTORY --ignore CUES",
      ]
      return (purpose, ([folderCommand + skipping] + options).compactMap(\.self).joined(separator: " "))
    case .makeMasks:
      let source = isFromPython ? "DIRECTORY" : "STUDY"
      return ("click on the organ or object, to test all that lies outside it", "heatsweep masks \(source) --web 8080")
    case .addCounterexamples:
      // `--counterexamples` takes a folder per class, which cannot represent several labels. Multi-label datasets get
      // their counterexamples added to the dataset itself.
      let purpose = "train with ten or more images per class from that source"
      guard task.source.label == nil else { return (purpose, runAgain) }
      if isFromPython { return ("\(purpose), as `counterexamples` in `data`", runAgain) }
      return ("\(purpose) (`counterexamples` in a study file)", "heatsweep run FOLDER --counterexamples IMAGES")
    case .trainMoreModels(let field, let count):
      if study.namesConcepts, study.subset?.imagesPerSplit != nil {
        let purpose = "run the full study without `ignore`, since its concepts have other numbers"
        return (purpose, folderCommand.map { "\($0)\(skipping) --output NEW_DIRECTORY" } ?? runAgain)
      }
      guard study.subset?.trialsPerArm == nil else {
        return (
          "run the full study, without --trials or `subset`", study.subset?.imagesPerSplit == nil ? run : runAgain
        )
      }
      return ("set `\(field): \(count)`, and train the new models", run)
    case .useOwnImages: return ("replace this demo by your own images, in a folder per class", "heatsweep run FOLDER")
    case .testExternally:
      return (
        "test on \(task.testSet.name == nil ? "" : "more ")images from another source",
        "heatsweep test DIRECTORY FOLDER"
      )
    case .predict(let arm):
      let experiment = study.experimentsByBaseName.count > 1 ? " --experiment \(task.name.shellWord)" : ""
      return (
        "if this is good enough for your purpose, classify new images",
        "heatsweep predict DIRECTORY IMAGES"
          + StudyPaths.literal(experiment + (arm.map { " --arm \($0.shellWord)" } ?? ""))
      )
    }
  }
}

extension SuspectSetting {
  /// What to change and why, as a phrase that follows "try to".
  fileprivate var advice: String {
    switch self {
    case .mitigationWeight(let name): "lower the `weight` of `\(name)`, which can outweigh the classification loss"
    case .frozenRandomWeights: "set `weights` or `trainable_layers: all`, since the frozen layers are random"
    case .assumedClassOrder: "list the `classes` in the order of the network's outputs, since its last layer is kept"
    case .smallSize: "raise `size`, which may be too small to show the class"
    case .crop: "widen `crop`, which may cut off what shows the class"
    case .intensityWindow: "widen the range of `intensities`, outside which pixels are black or white"
    case .fewSteps: "raise `epochs`, since the training took few steps"
    case .weightDecay: "lower `weight_decay`, which shrinks the weights strongly"
    case .augmentation: "weaken `augmentation`, which may hide the class"
    case .labelSmoothing: "lower `label_smoothing`, with which the targets hardly differ"
    case .highLearningRate: "lower `learning_rate`, since the training loss was far above that of guessing"
    case .ineffectiveLearningRate: "change `learning_rate` by a factor of 10, since the training loss has not moved"
    }
  }
}
