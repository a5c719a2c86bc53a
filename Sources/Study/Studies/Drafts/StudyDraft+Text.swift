import DatasetSources
import Documents
import Files

/// The text of a generated study file, with comments that explain how to continue.
extension StudyDraft {
  /// The reduced input size that the file suggests to save time, as the side of a square.
  private static let reducedSide = 140.0

  /// The contents of the study file, which end with a checksum line; see `StudyFileChecksum`.
  package var text: String {
    let classes = survey.classes.isEmpty ? "whose class is not clear" : "of \(survey.classes.count) classes"
    let experiment: [YAMLEntry] = [
      .field("name", .text(name)), .field("data", .block(data)), .field("arms", .block(arms)),
    ]
    var entries: [YAMLEntry] = [
      .comment("Written by `\(command)` for \(survey.imageCount) images \(classes)."),
      .comment("For the next study, change the name and other settings, and run the command again."),
      .comment("`heatsweep reference fields` and `heatsweep reference data` describe all fields."),
    ]
    entries += settings
    entries += [.emptyLine, .field("experiments", .block([.item(.block(experiment))]))]
    entries += comparisons
    return StudyFileChecksum.stamping(entries.yaml, command: command, isProvisional: screening == .failed)
  }

  private var comparisons: [YAMLEntry] {
    guard options.counterexamples != nil else { return [] }
    let comparison: YAMLValue = [
      "reference": "baseline", "arms": ["retrained"], "metrics": ["worst_group_accuracy", "test_accuracy"],
    ]
    return [.field("comparisons", .block([.item(comparison)]))]
  }

  private var settings: [YAMLEntry] {
    var fields: [YAMLEntry] = [
      .field("name", .text(name), comment: "the results are in heatsweep-output-\(name)"),
      .field("seed", .number(Int(Self.seed)), comment: "determines all randomness"),
    ]
    fields += model
    if let epochs = options.epochs { fields.append(.field("epochs", .number(epochs))) }
    fields.append(
      .field("trials_per_arm", .number(foldCount ?? Experiment.defaults.trialsPerArm), comment: "models per arm"))
    return fields
  }

  private var data: [YAMLEntry] {
    let dataset = dataset
    var fields = source(of: dataset)
    if let folder = dataset.counterexampleFolder {
      fields.append(.field("counterexamples", path(folder), comment: "images in which the shortcut misleads"))
    }
    let sides: YAMLValue = [.number(size.rows), .number(size.columns)]
    fields.append(.field("size", sides, comment: "rows and columns to which images are resized"))
    if isPretrained {
      let smaller = size(withAreaOfSquare: Self.reducedSide)
      let cost = "takes less than half of the time, but can cost much accuracy."
      fields.append(.comment("The size [\(smaller.rows), \(smaller.columns)] \(cost)"))
    }
    if let resolution = commonResolution {
      let reason = "blurs all images alike, since one class has smaller images"
      let field = YAMLEntry.field("max_resolution", .number(resolution), comment: reason)
      fields.append(dataset.maxResolution == nil ? .disabled(field) : field)
    }
    if let foldCount {
      let reason = "cross-validation: each model is tested on other images"
      fields.append(.field("split", ["folds": .number(foldCount)], comment: reason))
    }
    if survey.hasSites {
      fields.append(.comment("To test each site by models that have not seen it, set instead: split: {folds: site}"))
    }
    if let group = dataset.group {
      fields.append(.field("group", .text(group), comment: "associated with the class"))
    } else if screening == .failed, needsColumnCheck {
      fields.append(.comment("The images could not be read, so that no column was chosen as the `group`."))
    }
    return fields + masks(of: dataset)
  }

  private var groupAdjustmentArm: [YAMLEntry] {
    guard screening.group?.canBeAdjustedFor == true else { return [] }
    let mitigation: YAMLValue = hasMasks ? ["recommended", "group_adjustment"] : "group_adjustment"
    return [
      .comment(
        "Group logit adjustment; selected only if models rely on the group and this arm is clearly better:"),
      .item(["name": "adjusted", "mitigation": mitigation]),
    ]
  }

  private var arms: [YAMLEntry] {
    var arms: [YAMLEntry] = [.item(["name": "baseline"])]
    if options.counterexamples != nil {
      arms.append(.item(["name": "retrained", "mitigation": "last_layer_retraining"]))
    }
    return arms + regionArms + groupAdjustmentArm
  }

  /// The arms whose mitigations use regions. Those that are slow or unlikely to help are commented out.
  private var regionArms: [YAMLEntry] {
    let recommended = YAMLEntry.item(["name": "recommended", "mitigation": "recommended"])
    let loss = YAMLEntry.item(["name": "heatmap_loss", "mitigation": "cam_variance"])
    let exchange = YAMLEntry.item(["name": "exchange", "mitigation": "background_exchange"])
    let meaning = YAMLEntry.comment("`background_exchange` trains on objects pasted into other images’ backgrounds.")
    if needsBackgroundCheck {
      let exchangeArm = screening.needsBackgroundExchange ? exchange : .disabled(exchange)
      return [recommended, loss, meaning, .comment(exchangeReason), exchangeArm]
    }
    // If all layers are trained, or if masks mark artifacts, `recommended` already means background exchange.
    guard canFindObjects else { return [hasMasks ? recommended : .disabled(recommended)] }
    let benefit = "Classifies the objects that the attention finds, and penalizes the heatmap’s variance elsewhere:"
    let objection = "Left out for gray images, since the network’s attention has found nothing useful in X-rays:"
    let cost = "These use the same regions, but send the images through the network again, which is slow:"
    let lossArm: [YAMLEntry] = usesAttention ? [.comment(benefit), loss] : [.comment(objection), .disabled(loss)]
    return lossArm + [meaning, .comment(cost), .disabled(recommended), .disabled(exchange)]
  }

  /// The comment that says why the arm with background exchange is enabled or commented out.
  private var exchangeReason: String {
    switch screening {
    case .done(backgroundPredictsClass: true, _): "The area outside the masks predicts the class:"
    case .notRun, .done: "Left out, since it is slow, and helps only if the background predicts the class:"
    case .failed: "Needed if the area outside the masks predicts the class, which is not known:"
    }
  }

  private var model: [YAMLEntry] {
    // A network without pretrained weights is `compact`, which is the default of study files and needs no field.
    guard let weights = architecture.pretrainedWeights else { return [] }
    return [
      .field("model", .text(architecture.name)),
      .field("weights", .text(weights), comment: "pretrained"),
      .field("trainable_layers", "head", comment: "the last layer; `all` trains all, which takes much longer"),
      evaluation,
    ]
  }

  private var evaluation: YAMLEntry {
    guard needsBackgroundCheck, !screening.needsBackgroundExchange else {
      return .field("evaluation", ["methods": ["hirescam"]])
    }
    let withoutRobustness: YAMLValue = ["methods": ["hirescam"], "robustness": .boolean(false)]
    return .field("evaluation", withoutRobustness, comment: "`true` adds `robust_accuracy`")
  }

  private func path(_ path: String) -> YAMLValue {
    .text(directory.abbreviating(path))
  }

  private func source(of dataset: DatasetSettings) -> [YAMLEntry] {
    // The scan of a folder always finds a `DatasetLayout`: the path patterns or the table that list the images.
    guard let layout = dataset.source.layout else { return [] }
    var fields = layout.fields(path: directory.abbreviating)
    if !layout.isFolder, !layout.images.isEmpty {
      let roles = "{label}, {patient}, {view}, {slice}, {split} and {site}"
      fields.insert(.comment("A guess. Fields besides \(roles) match masks, and are checked as confounders."), at: 0)
    } else if layout.table?.columns.isEmpty == false {
      fields.insert(.comment("The columns are guessed from their names."), at: 0)
    }
    guard let patients = survey.patients else { return fields }
    return fields + [
      .comment("A guess: \(patients.description). If each file is another patient, set `none`."),
      .field("patients", patients.patterns.yamlValue),
    ]
  }

  /// Returns the fields that name the masks, or comments that explain how to add masks.
  private func masks(of dataset: DatasetSettings) -> [YAMLEntry] {
    guard hasMasks else { return maskExamples }
    let annotations: [YAMLEntry] = dataset.annotations.map { [.field("annotations", path($0))] } ?? []
    if let pseudoMasks { return annotations + pseudoMasks.fields(from: directory) }
    var fields: [YAMLEntry] = []
    if let folder = dataset.maskFolder { fields.append(.field("masks", path(folder))) }
    if let search = dataset.maskSearch {
      fields.append(.field("masks", .text(search.rawValue), comment: "recognized by their pixels and names"))
    }
    let hint = "If masks mark what models should ignore, such as a ruler, set `irrelevant` to their values:"
    return fields + annotations + [.comment("\(hint) irrelevant: [255]")]
  }

  private var maskExamples: [YAMLEntry] {
    let examples: [YAMLEntry] = [
      .field("irrelevant_boxes", [0, 0, 60, 20], comment: "irrelevant in every image: left, top, right and bottom"),
      .field("masks", "masks", comment: "a folder with a mask per image, such as masks/cat/1.png for cat/1.jpg"),
      .field("annotations", "annotations.json", comment: "objects in a file or folder of \(AnnotationFiles.formats)"),
    ]
    let replacement = "To use your own regions instead of the network’s, remove the `#` before one of these lines:"
    let explanation = """
      Without masks, the study cannot measure whether models rely on a region, such as the background. To measure
      it, and to train against it, remove the `#` before the arm `recommended` and before one of these lines:
      """
    return [.comment(usesAttention ? replacement : explanation)] + examples.map(YAMLEntry.disabled)
  }
}
