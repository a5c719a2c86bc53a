import DatasetSources
import Documents
import Files
import Images

/// The text of a generated study file, with comments that explain how to continue.
extension StudyDraft {
  /// The reduced input size that the file suggests to save time, as the side of a square.
  private static let reducedSide = 140.0

  /// Returns the contents of the study file, which end with a checksum line; see `StudyFileChecksum`.
  package func fileText(after check: ConfounderCheckResult) -> String {
    let classes =
      scan.needsChoice
      ? "that can be read in several ways"
      : !scan.labels.isEmpty
        ? "with \(scan.labels.count.counted("label"))"
        : scan.classes.isEmpty ? "whose class is not clear" : "of \(scan.classes.count) classes"
    let experiment: [YAMLEntry] = [
      .field("name", .text(name)), .field("data", .block(dataEntries(after: check))),
      .field("arms", .block(armEntries(after: check))),
    ]
    var entries: [YAMLEntry] = [
      .comment("Written by `\(command)` for \(scan.imageCount) images \(classes)."),
      .comment("For the next study, change the name and other settings, and run the command again."),
      .comment("`heatsweep reference fields` and `heatsweep reference data` describe all fields."),
      .field("name", .text(name), comment: "the results are in heatsweep-output-\(name)"),
      .field("seed", .number(Int(Self.seed)), comment: "determines all randomness"),
    ]
    entries += modelEntries + trainingEntries + patientEntries + [evaluationEntry(after: check)]
    entries.append(
      .field("trials_per_arm", .number(foldCount ?? Experiment.defaults.trialsPerArm), comment: "models per arm"))
    entries += [.emptyLine, .field("experiments", .block([.item(.block(experiment))]))]
    entries += comparisonEntries
    return StudyFileChecksum.appended(
      to: entries.yaml, command: command, isProvisional: check == .failed || scan.needsChoice)
  }

  private func dataEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let dataset = dataset  // Computed once.
    var fields = readingEntries
    if let folder = dataset.counterexampleFolder {
      fields.append(.field("counterexamples", path(folder), comment: "images in which the shortcut misleads"))
    }
    let sides: YAMLValue = [.number(size.rows), .number(size.columns)]
    fields.append(.field("size", sides, comment: "rows and columns to which images are resized"))
    if isPretrained {
      let smaller = size(withAreaOfSquare: Self.reducedSide)
      let effect = "takes less than half of the time, but can reduce accuracy considerably."
      fields.append(.comment("The size [\(smaller.rows), \(smaller.columns)] \(effect)"))
    }
    if let resolution = commonResolution {
      let reason = "blurs all images alike, since one class has smaller images"
      let field = YAMLEntry.field("max_resolution", .number(resolution), comment: reason)
      fields.append(dataset.maxResolution == nil ? .disabled(field) : field)
    }
    if scan.hasSites {
      fields.append(.comment("To test each site by models that have not seen it, set instead: split: {folds: site}"))
    }
    if case .done(_, let group?) = check {
      fields.append(.field("group", .text(group.name), comment: "associated with the class"))
    } else if check == .failed, needsColumnCheck {
      fields.append(.comment("The images could not be read, so that no column was chosen as the `group`."))
    }
    return fields + (hasMasks ? maskHints : maskExamples)
  }

  private var modelEntries: [YAMLEntry] {
    // A network without pretrained weights is `compact`, which is the default of study files and needs no field.
    guard let weights = architecture.pretrainedWeights else { return [] }
    let network: [YAMLEntry] =
      weights == options.model
      ? [.field("model", .text(weights), comment: "pretrained")]
      : [.field("model", .text(architecture.name)), .field("weights", .text(weights), comment: "pretrained")]
    return network + [
      .field("trainable_layers", "head", comment: "the last layer; `all` trains all, which takes much longer")
    ]
  }

  private var patientEntries: [YAMLEntry] {
    guard comparesPatientViews else { return [] }
    return [.field("patient_input", "features", comment: "lets the classifier of patients compare their views")]
  }

  /// The training settings that `--epochs` or `--counterexamples` requires. These settings apply to all arms.
  private var trainingEntries: [YAMLEntry] {
    if let epochs = options.epochs {
      return [.field("optimizer", "adamw", comment: "gradient descent"), .field("epochs", .number(epochs))]
    }
    guard hasLinearProbes, options.counterexamples != nil else { return [] }
    return [.field("refit", .boolean(false), comment: "a refit would undo `last_layer_retraining`")]
  }

  private func evaluationEntry(after check: ConfounderCheckResult) -> YAMLEntry {
    var fields: [YAMLEntry] = isPretrained ? [.field("methods", ["hirescam"])] : []
    // With several labels, `swap_test` stays `auto`, since whether the test runs also depends on each label's arms.
    let policy = scan.labels.isEmpty ? EvaluationPlan.SwapPolicy.auto.resolved(for: scan.subject) : .auto
    fields.append(.field("swap_test", .text(policy.rawValue), comment: "`always` or `never`; \(scan.subject.text)"))
    // The robustness tests swap backgrounds, which is slow. They are skipped if the background does not predict the
    // class.
    if regionSource == .objectMasks, !scan.needsChoice, case .done(backgroundPredictsClass: false, _) = check {
      fields.append(.field("robustness", .boolean(false), comment: "set `true` to report `robust_accuracy`"))
    }
    return .field("evaluation", .block(fields))
  }

  func path(_ path: String) -> YAMLValue {
    .text(directory.abbreviating(path))
  }

  private var maskHints: [YAMLEntry] {
    guard pseudoMasks == nil else { return [] }
    let hint = """
      If masks mark what models should ignore, such as a ruler, set `irrelevant` to their values: irrelevant: [255]
      For such masks, `mitigation: recommended` chooses the method.
      """
    return [.comment(hint)]
  }

  private var maskExamples: [YAMLEntry] {
    let examples: [YAMLEntry] = [
      .field("irrelevant_boxes", [0, 0, 60, 20], comment: "irrelevant in every image: left, top, right and bottom"),
      .field("masks", "masks", comment: "a folder with a mask per image, such as masks/cat/1.png for cat/1.jpg"),
      .field("annotations", "annotations.json", comment: "objects in a file or folder of \(AnnotationFiles.formats)"),
    ]
    let withAttention = "To use your own regions instead of the network’s, remove the `#` before one of these lines:"
    let withoutAttention = """
      To measure whether models rely on a region, and to train against it, remove the `#` before an arm below and
      before one of these lines:
      """
    return [.comment(usesAttentionMasks ? withAttention : withoutAttention)] + examples.map(YAMLEntry.disabled)
  }
}
