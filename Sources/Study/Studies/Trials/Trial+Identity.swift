import Files
import Foundation
import Images
import Mitigations
import Networks
import Search

// The names and defaults in this file are frozen: checkpoints and experiment trackers have the identities. The defaults
// are literals, so that they do not follow those of study files. A new setting gets the default with which trials were
// trained before it existed.

extension Trial {
  /// The SHA-256 digest of everything that determines the trained model, in hexadecimal digits.
  ///
  /// The identity excludes names, paths, the number of trials and the evaluation settings. It also excludes the device,
  /// which affects only rounding, but includes `instruction_set`, with which the user asks for identical rounding.
  package var identity: String {
    let record: IdentityRecord = [
      "seed": "\(seed)", "image_seed": "\(imageSeed)", "source": experiment.source.identityRecord, "fold": fold,
      "group": groupDigest, "images": experiment.images.identityValues,
      "precision": experiment.usedPrecision.rawValue.unless("float32"), "instruction_set": instructionSet?.rawValue,
      "mixed_precision": allowsMixedPrecision.unless(false), "settings": settings.identityRecord,
      // The values of a Bayesian sampler are unknown until the trial begins, so its search space is hashed.
      "search": search.isAdaptive ? search.space.identityRecord : nil,
    ]
    return record.digest
  }

  /// A text that is equal for the trials of all labels that train one network; `nil` if no other trial has this one's.
  package var sharedNetworkIdentity: String? {
    guard settings.sharedLabels != nil, !hasDeferredValues else { return nil }
    var common = settings
    common.classWeights = .equal
    let record: IdentityRecord = [
      "experiment": experiment.baseName, "seed": "\(seed)", "fold": fold, "settings": common.identityRecord,
    ]
    return record.digest
  }

  /// Whether a Bayesian sampler chooses among several `Arm.alternatives`, such as optimizers, when the trial begins.
  fileprivate var hasDeferredChoice: Bool { hasDeferredValues && search.space.subspaces.count > 1 }

  /// The digest of the images' group labels; `nil` if training does not depend on the groups.
  private var groupDigest: String? {
    let mayUseGroups = settings.mitigations.usesGroups(of: experiment.source.format) || hasDeferredChoice
    // Counterexamples (bias-conflicting samples) are excluded from ordinary training, which affects every arm.
    let hasCounterexamples = experiment.source.format.groups == CounterexampleGroup.names
    return mayUseGroups || hasCounterexamples ? experiment.source.customDataset?.group?.digest : nil
  }
}

extension Study {
  /// Returns the identity of a planned trial. If a study grows, a trial keeps the result of the stored one that has the
  /// same. It is `Trial.identity`, but also covers all settings among which a sampler will choose.
  package func identity(of trial: Trial) -> String {
    guard trial.hasDeferredChoice, let arm = arm(of: trial)?.arm else { return trial.identity }
    return (["trial": trial.identity, "choices": arm.alternatives.map(\.identityRecord)] as IdentityRecord).digest
  }
}

extension TrainingSettings {
  fileprivate var identityRecord: IdentityRecord {
    [
      "model": model.identityRecord, "target_layers": targetLayers,
      "weights": weights.map { $0.digest + ($0.output ?? "") },
      "preprocessing.mean": inputNormalization?.mean, "preprocessing.std": inputNormalization?.standardDeviation,
      "preprocessing.channels": inputNormalization?.channelOrder.rawValue.unless("rgb"),
      "global_pool": globalPool.rawValue.unless("token_avg"),
      "trainable_layers": trainableLayers.rawValue.unless("all"),
      "last_layer_init": lastLayerInit.rawValue.unless("near_zero"),
      "batch_norm": batchNorm.rawValue.unless("batch"),
      "patient_input": patientInput.rawValue.unless("logits"),
      "augmentation": augmentation.identityRecord,
      "classification_loss": classificationLoss.rawValue.unless("cross_entropy"),
      "class_weights": classWeights.identityValue, "label_smoothing": labelSmoothing.unless(0),
      "mitigation": mitigations.map(\.identityRecord),
      "labels": sharedLabels?.map { label -> IdentityRecord in
        ["name": label.name, "class_weights": label.classWeights.identityValue, "unguided": label.isUnguided]
      },
      "optimizer": optimizer.rawValue, "weight_decay": weightDecay.unless(0), "learning_rate": learningRate,
      "lr_multipliers": learningRateMultipliers.map { ["layers": $0.layers.rawValue, "factor": $0.factor] }
        as [IdentityRecord],
      "lr_schedule.warmup_ratio": learningRateSchedule.warmupRatio.unless(0),
      "lr_schedule.decay": learningRateSchedule.decay.rawValue.unless("none"),
      "max_grad_norm": maxGradientNorm.unless(0), "ema_decay": averageDecay.unless(0),
      "epochs": epochs, "patience": patience, "keep": keep.rawValue.unless("last"), "batch_size": batchSize,
      "refit": refit.unless(false), "pruner": pruner.rawValue.unless("none"), "grace_period": gracePeriod.unless(1),
    ]
  }
}

extension ModelKind {
  fileprivate var identityRecord: IdentityRecord {
    // Layers have no other complete form than the one in model files, which later versions must read unchanged.
    func json(_ value: some Encodable) -> String? { (try? JSONEncoder.stable.encode(value)).map { sha256($0) } }

    return switch self {
    case .named(let name): ["name": name]
    case .described(let description): ["layers": json(description)]
    case .transformer(let name, let configuration): ["name": name, "configuration": json(configuration)]
    }
  }
}

extension Augmentation {
  fileprivate var identityRecord: IdentityRecord {
    [
      "flip": flips.map(\.rawValue), "shift": shift.unless(0), "rotation": rotation.unless(0), "noise": noise.unless(0),
      "crop": crop.unless(0), "brightness": brightness.unless(0), "contrast": contrast.unless(0),
      "color": color.unless(0), "hue": hue.unless(0), "sharpness": sharpness.unless(0),
      "compression": compression.unless(0),
    ]
  }
}

extension ClassWeights {
  fileprivate var identityValue: (any IdentityValue)? {
    switch self {
    case .equal: nil
    case .balanced: "balanced"
    case .values(let weights): weights
    }
  }
}

extension MitigationSettings {
  fileprivate var identityRecord: IdentityRecord {
    [
      "type": type.name, "method": method.rawValue.unless("hirescam"), "target_layers": targetLayers,
      "target_class": targetClass.rawValue.unless("true"), "mask": mask.rawValue.unless("inside"), "weight": weight,
      "scale": scalesWeight.unless(false), "fill": fill?.rawValue, "ignore": ignored?.names,
      "concepts": ignored?.concepts?.digest, "cues": ignored?.digestOfOthers,
      "mask_fraction": maskFraction.unless(1), "center": centerBox?.edges,
      "delay_epochs": delayEpochs.unless(0), "step_size": stepSize.unless(0.01),
    ]
  }
}

extension ImageSource {
  /// The images, identified by their contents and not by their location. The digest of a dataset covers its format.
  fileprivate var identityRecord: IdentityRecord {
    [
      "scenario": generator?.dataset.rawValue, "shortcut_strength": generator?.shortcutStrength,
      "data": customDataset?.digest, "folds": foldCounts?.map(\.identityValues),
    ]
  }
}

extension ImageCounts {
  fileprivate var identityValues: [Int] { [training, validation, test] }
}

extension SearchSpace {
  fileprivate var identityRecord: IdentityRecord {
    let ranges = dimensions.map { dimension -> IdentityRecord in
      let bounds = dimension.distribution.bounds
      return [
        "name": dimension.name, "low": bounds?.lowerBound, "high": bounds?.upperBound,
        "choice": dimension.distribution.choices.map { $0.number?.identityText ?? $0.description },
      ]
    }
    return ["dimensions": ranges, "subspaces": subspaces.map(\.dimensions)]
  }
}
