import ArgumentParser
import DatasetSources
import Datasets
import Documents

/// The options that select the images of a folder, and find their classes, by their paths.
struct PatternOptions: ParsableArguments {
  @Option(
    help: .value("pattern", "The paths of the images in the folder, such as 'cxr/{patient}_{label}.png'."),
    transform: WildcardPattern.init)
  var images: WildcardPattern?

  @Option(
    help: .value("pattern", "With --images, the paths of their masks, such as 'masks/{patient}_*.png'."),
    transform: WildcardPattern.init)
  var masks: WildcardPattern?

  @OptionGroup var patients: PatientOption
  @OptionGroup var headers: HeaderPatientsOption

  @Option(
    help: .value(
      "fields", "For several labels, fields of `data` that differ here, such as 'disputed_labels: uncertain'."),
    transform: { try LabelPolicy(rules: DocumentField(document: $0, file: "--label-rules", expected: "fields")) })
  var labelRules: LabelPolicy?

  func validate() throws {
    if images == nil, masks != nil { throw ValidationError("--masks needs --images") }
  }

  func dataset(at argument: String) -> ExternalDataset {
    let path = argument.withoutTrailingSlash
    var dataset = ExternalDataset(path: path)
    dataset.layout = images.map { DatasetLayout(root: path, images: [$0], masks: masks) }
    dataset.patients = patients.rule
    dataset.headerPatients = headers.use
    dataset.labelRules = labelRules
    dataset.followsLinks = true
    return dataset
  }
}

/// The option that derives the patient IDs of the images to classify from their paths.
struct PatientOption: ParsableArguments {
  @Option(
    help: .value(
      "pattern",
      """
      Pattern for the end of each path, with the placeholders {patient} and {view} (such as frontal or lateral), or \
      'none' if each file is a separate patient (default: as for the training images).
      """),
    transform: { try PatientRule($0) })
  private var patients: PatientRule?

  var rule: PatientRule { patients ?? .unstated }
}

/// The option that declares the patients in DICOM headers meaningless.
struct HeaderPatientsOption: ParsableArguments {
  @Flag(help: "Do not join the images that have one patient ID in their DICOM headers.")
  private var ignoreDicomPatients = false

  var use: HeaderPatients { HeaderPatients(areIgnored: ignoreDicomPatients) }
}
