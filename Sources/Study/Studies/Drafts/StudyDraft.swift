import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Mitigations
import Networks

/// The study that heatsweep proposes for a folder of images. The study trains a few models within minutes.
///
/// A draft is derived from the list of the folder's files. The study file that is generated from a draft also depends
/// on a `ConfounderCheckResult`.
package struct StudyDraft: Sendable {
  package struct Options: Sendable, Equatable {
    /// The name of an architecture, one of `StudyDraft.modelAliases`, or a `PretrainedModel`; `nil` for `best`.
    package var model: String?

    /// The number of epochs; `nil` for the default, which depends on the model and the number of images.
    package var epochs: Int?

    /// A folder of images in which the shortcut points to a wrong class (bias-conflicting samples); `nil` for none.
    package var counterexamples: String?

    package var patients: PatientRule
    package var headerPatients = HeaderPatients.joined

    /// What each of some arms ignores, and whether one sees only the center. These are not part of the `command`, so
    /// that its study grows by them.
    package var ignored: [Ignored] = []
    package var ignoresBorder = false

    /// The names of those of these arms that the user has not named last; `nil` if `--ignore` is not given.
    package var retiredArms: [String]?

    package init(
      model: String? = nil, epochs: Int? = nil, counterexamples: String? = nil, patients: PatientRule = .unstated
    ) {
      self.patients = patients
      self.model = model
      self.epochs = epochs
      self.counterexamples = counterexamples
    }
  }

  /// The result of checking the images of `dataset` for confounders, on which the arms depend.
  package enum ConfounderCheckResult: Sendable, Equatable {
    /// The check has finished. `group` is a metadata column that predicts the class, such as the scanner; `nil` if
    /// there is none.
    case done(group: ScreenedColumn?)

    /// The images could not be read.
    case failed

    /// The result to use if `needsConfounderCheck` is `false`.
    package static let nothingFound = ConfounderCheckResult.done(group: nil)
  }

  /// The architectures that the aliases `best` and `small` stand for. `best` is the most accurate model across
  /// different kinds of images (see `pretrained.md` in the manual), and `small` takes a third of the time of `best`.
  package static let modelAliases = ["best": "dinov2_small", "small": "resnet18"]

  package static func architecture(named model: String) -> Architecture? {
    Architecture(named: modelAliases[model] ?? model)
  }

  package let name: String
  package let architecture: Architecture
  let options: Options

  /// The result of scanning the folder.
  let scan: DatasetSurvey

  /// The directory of the study file.
  package let directory: URL

  /// The command for which the draft is made, such as `heatsweep run photos --epochs 3`.
  let command: String

  /// The masks that `heatsweep masks` has predicted for the folder, which replace the folder's own masks; `nil` for
  /// none.
  let pseudoMasks: PseudoMaskManifest?

  /// Whether the arms are linear probes, and not trained by gradient descent.
  private(set) var hasLinearProbes = false

  /// - Parameters:
  ///   - dataset: the settings of the folder's conventional layout.
  ///   - name: the study's name; `nil` to use the folder's name.
  /// - Throws: `DatasetError` if the folder has no usable images; `HeatsweepError` if the model is unknown.
  package init(
    folder: URL, dataset: DatasetSettings, name: String? = nil, directory: URL, options: Options = Options(),
    pseudoMasks: PseudoMaskManifest? = nil
  ) throws {
    let architecture = try options.architecture(relativeTo: directory)
    var settings = dataset
    settings.patients = options.patients
    settings.headerPatients = options.headerPatients
    scan = try DatasetSurvey(settings)
    self.name = name ?? Self.name(of: folder)
    command = Self.command(for: folder, options, in: directory)
    self.directory = directory
    self.options = options
    self.architecture = architecture
    self.pseudoMasks = pseudoMasks
    // The numbers of channels and classes are arbitrary, since they do not affect the kind of head.
    // An error is ignored here, and reported when the generated study file is parsed.
    let network = try? architecture.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: 3, classCount: 2)
    hasLinearProbes = isPretrained && options.epochs == nil && network?.hasLinearHead == true
  }

  package static func name(of folder: URL) -> String {
    let name = DocumentField.validName(for: folder.standardizedFileURL.lastPathComponent)
    return name.isEmpty ? "images" : name
  }

  /// Returns the `heatsweep run` command line that generates the draft for `folder` when it is run in `directory`.
  package static func command(for folder: URL, _ options: Options, in directory: URL) -> String {
    var words = ["heatsweep", "run", directory.abbreviating(folder.standardizedFileURL.path)]
    if let model = options.model { words += ["--model", model] }
    if let epochs = options.epochs { words += ["--epochs", "\(epochs)"] }
    if let counterexamples = options.counterexamples { words += ["--counterexamples", counterexamples] }
    if options.patients != .unstated { words += ["--patients", options.patients.patterns.first?.text ?? "none"] }
    if options.headerPatients == .ignored { words.append("--ignore-dicom-patients") }
    return words.map(\.shellWord).joined(separator: " ")
  }

  /// Whether to check the metadata columns for a confounder. The check is skipped with `--counterexamples`, since the
  /// counterexamples then define the groups.
  package var needsConfounderCheck: Bool { scan.hasColumns && options.counterexamples == nil }

  var isPretrained: Bool { architecture.pretrainedWeights != nil }

  package var hasMasks: Bool { scan.hasMasks || pseudoMasks != nil }

  /// Whether masks mark objects, which the pretrained network can learn to find, and not artifacts such as rulers.
  var locatesObjects: Bool { hasMasks && isPretrained && pseudoMasks?.irrelevantValues.isEmpty != false }
}

extension StudyDraft.Options {
  /// - Throws: `HeatsweepError` if the model is unknown.
  func architecture(relativeTo directory: URL) throws -> Architecture {
    let model = model ?? "best"
    guard
      let architecture = try PretrainedModel(model)?.architecture(relativeTo: directory)
        ?? StudyDraft.architecture(named: model)
    else { throw HeatsweepError("--model: unknown model \(quoted(model))") }
    return architecture
  }

  /// Returns the fields of a study file that select the network, and train its head.
  func modelEntries(of architecture: Architecture) -> [YAMLEntry] {
    // A network without pretrained weights is `compact`, which is the default of study files and needs no field.
    guard let weights = architecture.pretrainedWeights else { return [] }
    let network: [YAMLEntry] =
      weights == model
      ? [.field("model", .text(weights), comment: "pretrained")]
      : [.field("model", .text(architecture.name)), .field("weights", .text(weights), comment: "pretrained")]
    return network + [
      .field("trainable_layers", "head", comment: "the last layer; `all` trains all, which takes much longer")
    ]
  }

  /// The fields of a study file that `--epochs` sets.
  var epochEntries: [YAMLEntry] {
    epochs.map { [.field("optimizer", "adamw", comment: "gradient descent"), .field("epochs", .number($0))] } ?? []
  }
}
