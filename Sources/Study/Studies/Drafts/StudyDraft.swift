import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Networks

/// The study that heatsweep proposes for a folder of images. It trains a few models within minutes.
///
/// A draft begins with a scan of the folder (`survey`), and `text` is its study file. If it `needsConfounderCheck`, the
/// caller prepares the images of `dataset`, checks them for confounders, and stores the result in `screening`.
package struct StudyDraft: Sendable {
  package struct Options: Sendable, Equatable {
    /// The name of an architecture, or one of `StudyDraft.modelAliases`; `nil` for `best`.
    package var model: String?

    /// The number of epochs; `nil` for the default, which depends on the model and the number of images.
    package var epochs: Int?

    /// A folder of images in which the shortcut points to a wrong class (bias-conflicting samples); `nil` for none.
    package var counterexamples: String?

    package init(model: String? = nil, epochs: Int? = nil, counterexamples: String? = nil) {
      self.model = model
      self.epochs = epochs
      self.counterexamples = counterexamples
    }
  }

  /// The result of checking the prepared images for confounders, on which the arms depend.
  package enum Screening: Sendable, Equatable {
    /// The images have not been read and resized yet.
    case notRun

    /// - Parameters:
    ///   - backgroundPredictsClass: whether the pixels outside the masks predict the class so well that a model will
    ///     use them.
    ///   - group: the metadata column that is associated with the class; `nil` if none is.
    case done(backgroundPredictsClass: Bool, group: Group?)

    /// The images could not be read. The study gets all arms that it may need.
    case failed

    var group: Group? { if case .done(_, let group) = self { group } else { nil } }

    /// Whether the background predicts the class, or the check has failed to rule that out.
    var needsBackgroundExchange: Bool { if case .done(let predicts, _) = self { predicts } else { self == .failed } }
  }

  /// A metadata column, such as the scanner, whose values become the groups of the images.
  package struct Group: Sendable, Equatable {
    package let column: String

    /// Whether the minority groups have enough training images for a logit adjustment.
    package let canBeAdjustedFor: Bool

    package init(column: String, canBeAdjustedFor: Bool) {
      self.column = column
      self.canBeAdjustedFor = canBeAdjustedFor
    }
  }

  /// Aliases of models. `best` is the most accurate one on images of different kinds (see `pretrained.md` in the
  /// manual), and `small` takes a third of its time.
  package static let modelAliases = ["best": "dinov2_small", "small": "resnet18"]

  package static func architecture(named model: String) -> Architecture? {
    Architecture(named: modelAliases[model] ?? model)
  }

  package let name: String
  package let architecture: Architecture
  let survey: DatasetSurvey
  let options: Options

  /// The directory of the study file.
  package let directory: URL

  /// The command for which the draft is made, such as `heatsweep run photos --epochs 3`.
  let command: String

  /// The masks that `heatsweep masks` has predicted for the folder, which replace its own; `nil` for none.
  package var pseudoMasks: PseudoMasks?

  package var screening = Screening.notRun

  /// Scans a folder.
  /// - Parameters:
  ///   - folder: contains a folder per class, or a table that lists images.
  ///   - name: the study's name; `nil` to use the folder's name.
  ///   - directory: the directory for the study file.
  /// - Throws: `DatasetError` if the folder has no usable images; `HeatsweepError` if the model is unknown.
  package init(folder: URL, name: String? = nil, directory: URL, options: Options = Options()) throws {
    guard let architecture = Self.architecture(named: options.model ?? "best") else {
      throw HeatsweepError("--model: unknown model \(quoted(options.model ?? ""))")
    }
    survey = try DatasetSurvey(folder: folder.standardizedFileURL.path)
    self.name = name ?? Self.name(of: folder)
    command = Self.command(for: folder, options, in: directory)
    self.directory = directory
    self.options = options
    self.architecture = architecture
  }

  package static func name(of folder: URL) -> String {
    let name = DocumentField.validName(for: folder.standardizedFileURL.lastPathComponent)
    return name.isEmpty ? "images" : name
  }

  /// Returns the command that makes the draft of a folder when it is run in a directory.
  package static func command(for folder: URL, _ options: Options, in directory: URL) -> String {
    var words = ["heatsweep", "run", directory.abbreviating(folder.standardizedFileURL.path)]
    if let model = options.model { words += ["--model", model] }
    if let epochs = options.epochs { words += ["--epochs", "\(epochs)"] }
    if let counterexamples = options.counterexamples { words += ["--counterexamples", counterexamples] }
    return words.map(\.shellWord).joined(separator: " ")
  }

  /// Whether the arms depend on `screening`.
  package var needsConfounderCheck: Bool { needsBackgroundCheck || needsColumnCheck }

  /// Whether to check if the background predicts the class, since the study has an arm that helps only then.
  package var needsBackgroundCheck: Bool { hasMasks && !marksArtifacts && isPretrained }

  /// Whether to check the metadata columns for a confounder. With `--counterexamples`, those images define the groups.
  package var needsColumnCheck: Bool { survey.hasColumns && options.counterexamples == nil }

  var isPretrained: Bool { architecture.pretrainedWeights != nil }

  var hasMasks: Bool { survey.hasMasks || pseudoMasks != nil }

  private var marksArtifacts: Bool { pseudoMasks?.irrelevantValues.isEmpty == false }

  /// Whether the attention of a pretrained network can find the objects in images without masks.
  var canFindObjects: Bool {
    guard !hasMasks, isPretrained else { return false }
    let network = try? architecture.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: 3, classCount: 2)
    return network?.hasAttentionOverFeatureMap == true
  }

  /// Whether the study finds objects by the network's attention, which is not reliable in gray images.
  var usesAttention: Bool { canFindObjects && survey.isInColor }
}
