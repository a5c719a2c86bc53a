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
    var experiment: [YAMLEntry] = [
      .field("name", .text(name)), .field("data", .block(dataEntries(after: check))),
      .field("arms", .block(armEntries(after: check))),
    ]
    if let names = options.retiredArms, !names.isEmpty {
      experiment.append(.field("retired_arms", .list(names.map(YAMLValue.text)), comment: "of an earlier --ignore"))
    }
    var entries: [YAMLEntry] = [
      .comment("Written by `\(command)` for \(scan.imageCount) images of \(scan.classes.count) classes."),
      .comment("For the next study, change the name and other settings, and run the command again."),
      .comment("`heatsweep reference fields` and `heatsweep reference data` describe all fields."),
      .field("name", .text(name), comment: "the results are in heatsweep-output-\(name)"),
      .field("seed", .number(Int(Self.seed)), comment: "determines all randomness"),
    ]
    entries +=
      options.modelEntries(of: architecture) + trainingEntries + patientEntries + evaluationEntries
    entries.append(
      .field("trials_per_arm", .number(foldCount ?? Experiment.defaults.trialsPerArm), comment: "models per arm"))
    entries += [.emptyLine, .field("experiments", .block([.item(.block(experiment))]))]
    entries += comparisonEntries
    return StudyFileChecksum.appended(to: entries.yaml, command: command)
  }

  private func dataEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let dataset = dataset  // Computed once.
    var fields = dataset.source.layout?.yamlEntries(formatPath: directory.abbreviating) ?? []
    let masks = dataset.maskFolder.map { [YAMLEntry.field("masks", path($0))] } ?? []
    fields += pseudoMasks?.fields(relativeTo: directory) ?? masks
    if let patients = dataset.patients.yamlValue { fields.append(.field("patients", patients)) }
    if dataset.headerPatients == .ignored { fields.append(.field(HeaderPatients.field, .boolean(true))) }
    if let positive = dataset.positive {
      fields.append(.field("positive", .text(positive), comment: "the class to which the sensitivity refers"))
    } else if scan.classes.count == 2 {
      let reason = "\(scan.classes.list("or")): the class to which a sensitivity would refer"
      fields.append(.disabled(.field("positive", "CLASS", comment: reason)))
    }
    if let count = foldCount {
      let reason = "cross-validation: each model is tested on a different fold"
      fields.append(.field("split", ["folds": .number(count)], comment: reason))
    }
    if let folder = dataset.counterexampleFolder {
      fields.append(.field("counterexamples", path(folder), comment: "images in which the shortcut misleads"))
    }
    let sides: YAMLValue = [.number(size.rows), .number(size.columns)]
    fields.append(.field("size", sides, comment: "rows and columns to which images are resized"))
    if isPretrained, architecture.exportedSize == nil {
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
    if case .done(let group?) = check {
      fields.append(.field("group", .text(group.name), comment: "associated with the class"))
    } else if check == .failed, needsConfounderCheck {
      fields.append(.comment("The images could not be read, so that no column was chosen as the `group`."))
    }
    return fields + (hasMasks ? maskHints : maskExamples)
  }

  private var patientEntries: [YAMLEntry] {
    guard comparesPatientViews else { return [] }
    return [.field("patient_input", "features", comment: "lets the classifier of patients compare their views")]
  }

  /// The training settings that `--epochs` or `--counterexamples` requires. These settings apply to all arms.
  private var trainingEntries: [YAMLEntry] {
    guard options.epochs == nil else { return options.epochEntries }
    guard hasLinearProbes, options.counterexamples != nil else { return [] }
    return [.field("refit", .boolean(false), comment: "a refit would undo `last_layer_retraining`")]
  }

  private var evaluationEntries: [YAMLEntry] {
    var fields: [YAMLEntry] = isPretrained ? [.field("methods", ["hirescam"])] : []
    // The robust accuracy asks the same as the swap test, but takes all test images.
    if locatesObjects {
      fields.append(.field("swap_test", "always", comment: "tests whether models rely on what is outside the masks"))
      fields.append(.field("robustness", .boolean(false), comment: "set `true` to report `robust_accuracy`"))
    }
    if !hasMasks, !options.ignoresBorder {
      fields.append(.field("swap_test", "never", comment: "`auto` tests whether models rely on the border"))
    }
    return fields.isEmpty ? [] : [.field("evaluation", .block(fields))]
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
      .field("region", "attention", comment: "for photographs: the objects that a pretrained transformer finds"),
      .field("irrelevant_boxes", [0, 0, 60, 20], comment: "irrelevant in every image: left, top, right and bottom"),
      .field("masks", "masks", comment: "a folder with a mask per image, such as masks/cat/1.png for cat/1.jpg"),
      .field("annotations", "annotations.json", comment: "objects in a file or folder of \(AnnotationFiles.formats)"),
    ]
    let hint = """
      If you know what should decide the class, add an arm with `mitigation: recommended`, set `swap_test: auto`, and
      remove the `#` before one of these lines:
      """
    return [.comment(hint)] + examples.map(YAMLEntry.disabled)
  }
}
