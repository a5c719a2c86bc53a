import DatasetSources
import Documents
import Foundation

/// The study file for a folder that heatsweep cannot read as it is, in which the user has to describe the dataset.
package struct StudyTemplate {
  /// The page of the manual with the descriptions of common layouts.
  package static let recipePage = "datasets.md"

  /// The contents of the file, which end with a checksum line; see `StudyFileChecksum`.
  package let text: String

  /// - Parameters:
  ///   - dataset: the settings of the folder's conventional layout; `nil` if it has another one.
  ///   - directory: the directory of the study file.
  /// - Throws: `HeatsweepError` if the model is unknown.
  package init(folder: URL, dataset: DatasetSettings? = nil, name: String, directory: URL, options: StudyDraft.Options)
    throws
  {
    let architecture = try options.architecture(relativeTo: directory)
    let command = StudyDraft.command(for: folder, options, in: directory)
    let root = directory.abbreviating(folder.standardizedFileURL.path)
    let examples: [YAMLEntry] = [
      .field("images", .text("\(root)/FOLDER/{label}/{patient}_{id}.png"), comment: "the paths, with fields in braces"),
      .field("masks", .text("\(root)/FOLDER/{patient}_{id}.png"), comment: "the masks, with the same fields"),
      .field("table", .text("\(root)/TABLE.csv"), comment: "with or without `images`"),
      .field(
        "columns", ["image": "COLUMN", "label": "COLUMN", "patient": "COLUMN"], comment: "those that the table has"),
      .field("labels", ["COLUMN", "COLUMN"], comment: "instead of `label`, if an image can have several"),
      .field("annotations", .text("\(root)/FILE.json"), comment: "instead of `masks`"),
      .field("patients", "none", comment: "if each file is another patient, instead of a field or a column"),
    ]
    let isPretrained = architecture.pretrainedWeights != nil
    let side = Int(isPretrained ? StudyDraft.pretrainedSide : StudyDraft.maxSideFromScratch)
    let (rows, columns) = architecture.exportedSize ?? (side, side)
    var data = dataset?.source.layout?.yamlEntries(formatPath: directory.abbreviating) ?? []
    if let masks = dataset?.maskFolder { data.append(.field("masks", .text(directory.abbreviating(masks)))) }
    data.append(.comment("Describe the dataset here. These lines only show the form:"))
    data += examples.map(YAMLEntry.disabled)
    if let patients = options.patients.yamlValue { data.append(.field("patients", patients)) }
    if options.headerPatients == .ignored { data.append(.field(HeaderPatients.field, .boolean(true))) }
    if let folder = options.counterexamples { data.append(.field("counterexamples", .text(folder))) }
    data.append(.field("split", ["folds": 5], comment: "a cross-validation; remove it if the dataset has splits"))
    data.append(
      .field("size", [.number(rows), .number(columns)], comment: "rows and columns to which images are resized"))
    let mitigated = YAMLEntry.item(["name": "recommended", "mitigation": "recommended"])
    let further =
      dataset?.maskFolder == nil ? [.comment("If you describe masks, add:"), .disabled(mitigated)] : [mitigated]
    let arms = [.item(["name": "baseline"])] + further
    let experiment: [YAMLEntry] = [
      .field("name", .text(name)), .field("data", .block(data)), .field("arms", .block(arms)),
    ]
    var entries: [YAMLEntry] = [
      .comment("The study of `\(command)`. Complete `data`, and verify it with `heatsweep check`."),
      .comment("\(Self.recipePage) in the manual has recipes, and `heatsweep reference data` describes all fields."),
      .field("name", .text(name), comment: "the results are in heatsweep-output-\(name)"),
    ]
    entries += options.modelEntries(of: architecture) + options.epochEntries
    entries += [.emptyLine, .field("experiments", .block([.item(.block(experiment))]))]
    text = StudyFileChecksum.appended(to: entries.yaml, command: command)
  }
}
