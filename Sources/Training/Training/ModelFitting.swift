import Images
import Kernels
import Models
import Networks
import Studies

/// Completes the trained branches of a trial to a model. It fits the weights of slices and the classifiers of patients
/// to training images, and the calibration and threshold to predictions for images that were held out.
struct ModelFitting {
  let trial: Trial
  let images: TrialImages
  let features: StoredFeatures

  /// The maximum number of inner folds, which is enough for a calibration that suits the head of all images.
  static let maxInnerFoldCount = 4

  private struct Logits {
    var images = LabeledLogits()
    var patients = LabeledLogits()
  }

  /// A completed model.
  struct Fit {
    let model: TrainedModel

    /// The branches that have not learned from the validation images. With `refit`, `model` has other ones.
    let validatedBranches: [Branch]

    /// The logits of these branches for the validation images.
    let validationLogits: LabeledLogits
  }

  /// - Throws: `Divergence` if the logits of an image are not finite.
  func fit(_ trainers: [BranchTrainer]) throws -> Fit {
    let sliceLocalizer = try sliceLocalizer(for: trainers[0])

    func completed(_ branches: [Branch], trainedOn sets: ImageSets) throws -> TrainedModel {
      var model = TrainedModel(branches: branches)
      model.sliceLocalizer = sliceLocalizer
      try addPatientClassifiers(to: &model, sets)
      return model
    }

    func refitted(to sets: ImageSets) throws -> TrainedModel {
      try completed(trainers.map { try $0.branch(refittedTo: sets) }, trainedOn: sets)
    }

    var model = try completed(trainers.map(\.branch), trainedOn: images.sets)
    var heldOut = Logits()
    try addValidationLogits(of: images.withWholeVolumes, by: model, to: &heldOut)
    let validationLogits = heldOut.images
    if trial.settings.refit {
      // The optimum of a convex problem hardly moves with a few more images, so that these heads stand for the last.
      heldOut = Logits()
      for sets in images.sets.innerFolds(maxCount: Self.maxInnerFoldCount) {
        try addValidationLogits(of: sets, by: try refitted(to: sets), to: &heldOut)
      }
    }
    model.rule = heldOut.images.rule ?? model.rule
    model.patientRule = heldOut.patients.rule
    if let sensitivity = trial.experiment.evaluation.sensitivity {
      model = model.withSensitivity(sensitivity, positiveClass: trial.experiment.source.format.positiveClass) ?? model
    }
    var tested = model
    if trial.settings.refit { tested.branches = try refitted(to: images.sets.trainingWithValidation).branches }
    return Fit(model: tested, validatedBranches: model.branches, validationLogits: validationLogits)
  }

  private func addValidationLogits(of sets: ImageSets, by model: TrainedModel, to all: inout Logits) throws {
    let images = sets.validation
    let observations = try observations(of: .validation, in: sets, by: model)
    let offsets = trial.settings.mitigations.calibrationOffsets(of: images)
    let patients = images.patients
    // A slice that shows nothing has the class of its patient only in name.
    for image in 0..<images.count where images.isUsed(image, for: .training) {
      all.images.logits.append(observations[image].logits)
      all.images.classes.append(images.classIndices[image])
      all.images.patients.append(patients[image])
      if !offsets.isEmpty { all.images.offsets.append(offsets[image]) }
    }
    guard images.hasPatientClasses, sets.training.hasPatientClasses else { return }
    for members in images.imagesByPatient {
      all.patients.logits.append(model.logits(ofPatient: members.map { observations[$0] }))
      all.patients.classes.append(images.classIndices[members[0]])
      if !offsets.isEmpty { all.patients.offsets.append([Float](meanOf: members.map { offsets[$0] })) }
    }
  }

  private func addPatientClassifiers(to model: inout TrainedModel, _ sets: ImageSets) throws {
    guard PatientClassifier.isNeeded(for: sets.training) else { return }
    let observations = try observations(of: .training, in: sets, by: model)
    let weights = trial.settings.classWeights == .equal ? .balanced : trial.settings.classWeights
    for index in model.branches.indices {
      model.branches[index].patientClassifier = PatientClassifier(
        trainedOn: sets.training, observations, branch: index, takesLogits: trial.settings.patientInput == .logits,
        offsets: trial.settings.mitigations.calibrationOffsets(of: sets.training),
        classWeights: { weights.values(classIndices: $0, classCount: sets.training.format.classes.count) })
    }
  }

  private func observations(
    of split: DatasetSplit, in sets: ImageSets, by model: TrainedModel
  ) throws -> [TrainedModel.Observation] {
    let observations = try features.batches(split, of: sets).observations(by: model)
    guard observations.allSatisfy({ $0.logits.allSatisfy(\.isFinite) }) else {
      throw Divergence(reason: "the logits of the \(split.rawValue) images are not finite")
    }
    return observations
  }

  /// Returns the localizer that finds the slices of volumes which show the region; `nil` if masks mark no objects in
  /// volumes, or if the network has no map of features.
  private func sliceLocalizer(for trainer: BranchTrainer) throws -> RegionLocalizer? {
    let format = images.training.format
    guard format.hasVolumes, !format.masksMarkIrrelevantRegion, images.training.hasMask.contains(true),
      (try? trial.baseNetwork.locating(regionCount: 1)) != nil
    else { return nil }
    let branch = trainer.branch
    // All arms on the same frozen layers weight the slices alike.
    guard !trial.settings.isPretrained || (trial.settings.trainableLayers != .head && branch.steps.isEmpty) else {
      return try trainer.preparation.withoutSteps(of: images).localizer(maskFraction: 1)
    }
    if let own = RegionLocalizer(in: branch.network) { return own }
    let parameters = branch.network.parameters
    let trained = PretrainedWeights(parameters.values(of: parameters.names))
    return try trainer.preparation.localizerFit(weights: trained, areFrozen: false, maskFraction: 1).localizer()
  }
}
