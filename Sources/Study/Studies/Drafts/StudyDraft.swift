import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Networks

/// The study that heatsweep proposes for a folder of images. It trains a few models within minutes.
///
/// A draft begins with a survey of the folder. If `needsImages`, the caller prepares the images of `dataset`, and sets
/// `screening` to what they show. `text` is then the study file.
package struct StudyDraft: Sendable {
  package struct Options: Sendable, Equatable {
    /// The name of an architecture, or one of `StudyDraft.namedChoices`; `nil` for `best`.
    package var model: String?

    /// The number of epochs; `nil` for the default, which depends on the model and the number of images.
    package var epochs: Int?

    /// A folder for the field `counterexamples`; `nil` for none.
    package var counterexamples: String?

    package init(model: String? = nil, epochs: Int? = nil, counterexamples: String? = nil) {
      self.model = model
      self.epochs = epochs
      self.counterexamples = counterexamples
    }
  }

  /// What the prepared images show, on which the arms depend.
  package enum Screening: Sendable, Equatable {
    /// - Parameters:
    ///   - backgroundPredictsClass: whether the pixels outside the masks predict the class so well that a model will
    ///     use them.
    ///   - group: the column that is associated with the class; `nil` if none is.
    case done(backgroundPredictsClass: Bool, group: Group?)

    /// The images could not be prepared. The study gets all arms that it may need.
    case failed
  }

  /// A column whose values become the groups of the images.
  package struct Group: Sendable, Equatable {
    package let column: String

    /// Whether enough training images contradict the column to train an arm against it.
    package let canBeAdjustedFor: Bool

    package init(column: String, canBeAdjustedFor: Bool) {
      self.column = column
      self.canBeAdjustedFor = canBeAdjustedFor
    }
  }

  /// The most accurate models on images of different kinds (`pretrained.md` in the manual); `small` takes a third of
  /// the time.
  package static let namedChoices = ["best": "dinov2_small", "small": "resnet18"]

  package static func architecture(named model: String) -> Architecture? {
    Architecture(named: namedChoices[model] ?? model)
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

  package var screening = Screening.done(backgroundPredictsClass: false, group: nil)

  /// Surveys a folder.
  /// - Parameters:
  ///   - folder: contains a folder per class, or a table that lists images.
  ///   - name: the study's name; `nil` to use the folder's name.
  ///   - directory: the directory for the study file.
  /// - Precondition: `architecture(named:)` returns an architecture for `options.model`.
  package init(folder: URL, name: String? = nil, directory: URL, options: Options = Options()) throws {
    guard let architecture = Self.architecture(named: options.model ?? "best") else {
      preconditionFailure("unknown model \(options.model ?? "")")
    }
    survey = try DatasetSurvey(folder: folder.standardizedFileURL.path)
    self.name = name ?? Self.name(of: folder)
    command = Self.command(for: folder, options, in: directory)
    self.directory = directory
    self.options = options
    self.architecture = architecture
  }

  package static func name(of folder: URL) -> String {
    let name = StudyField.validName(for: folder.standardizedFileURL.lastPathComponent)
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
  package var needsImages: Bool { dependsOnBackground || dependsOnColumns }

  /// Whether the study has an arm that helps only if the background predicts the class.
  package var dependsOnBackground: Bool { hasMasks && !marksArtifacts && isPretrained }

  /// Whether the images can have a `group`. Counterexamples are groups already.
  package var dependsOnColumns: Bool { survey.hasColumns && options.counterexamples == nil }

  /// Remarks for the user on how the folder is read.
  package var notes: [String] { survey.notes + [resolutionNote, reductionNote].compactMap(\.self) }

  var isPretrained: Bool { architecture.pretrainedWeights != nil }

  var hasMasks: Bool { survey.hasMasks || pseudoMasks != nil }

  private var marksArtifacts: Bool { pseudoMasks?.irrelevantValues.isEmpty == false }

  /// Whether the attention of a pretrained network can find the objects in images without masks.
  var canFindObjects: Bool {
    guard !hasMasks, isPretrained else { return false }
    let network = try? architecture.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: 3, classCount: 2)
    return network?.attendsToLocatorCells == true
  }
}

/// The dataset of the study.
extension StudyDraft {
  /// The seed of the study.
  package static let seed: UInt64 = 1

  /// The side of a square image with as many pixels as pretrained networks need.
  private static let pretrainedSide = 224.0

  /// The maximum number of images for a cross-validation. Of more images, only a part is tested.
  private static let maxFoldedImages = 5_000

  /// The settings that the field `data` of the study file describes.
  package var dataset: DatasetSettings {
    var settings = pseudoMasks?.replacingMasks(of: survey.settings) ?? survey.settings
    settings.size = size
    settings.resolution = resolution.flatMap { keepsEnoughDetail($0) ? $0 : nil }
    settings.folds = foldCount.map(Folds.random)
    settings.counterexampleFolder = options.counterexamples.map {
      ($0.hasPrefix("/") ? URL(filePath: $0) : directory.appending(path: $0)).standardizedFileURL.path
    }
    if case .done(_, let group) = screening { settings.group = group?.column }
    return settings
  }

  /// The number of folds. Last layers are trained so fast that all images can be tested by models not trained on them.
  package var foldCount: Int? {
    guard isPretrained, !survey.definesSplits, survey.imageCount <= Self.maxFoldedImages else {
      return nil
    }
    // With masks or a heatmap loss, each fold takes longer.
    return hasMasks || (canFindObjects && survey.isInColor) ? 5 : 10
  }

  /// The size of the prepared images: as many pixels as pretrained networks need, or else the median size, reduced to
  /// at most 128 pixels per side.
  var size: PixelSize {
    guard !isPretrained else { return size(likeSquareOf: Self.pretrainedSide) }
    let scale = 128 / Double(max(survey.size.rows, survey.size.columns))

    func side(_ length: Int) -> Int {
      // Multiples of 4 are easier to read. The network `compact` halves images five times, and so needs 32 pixels.
      max(scale >= 1 ? length : Int((Double(length) * scale / 4).rounded()) * 4, 32)
    }

    return PixelSize(rows: side(survey.size.rows), columns: side(survey.size.columns))
  }

  /// Returns the size in the shape of the images that has about as many pixels as a square, and suits the network.
  func size(likeSquareOf side: Double) -> PixelSize {
    let unit = Double(architecture.sizeUnit)
    let ratio = min(max(Double(survey.size.rows) / Double(survey.size.columns), 0.5), 2)

    func rounded(_ length: Double) -> Int {
      Int((length / unit).rounded() * unit)
    }

    return PixelSize(rows: rounded(side * ratio.squareRoot()), columns: rounded(side / ratio.squareRoot()))
  }

  /// A resolution that all images have, if the images of one class are smaller than the others and must be enlarged.
  var resolution: Int? {
    let (smallest, largest) = survey.sides
    let isEnlarged = (8..<max(size.rows, size.columns)).contains(smallest)
    return isEnlarged && Double(largest) > 1.25 * Double(smallest) ? smallest : nil
  }

  /// Returns whether a resolution is at least half of that which the largest images would have without it.
  func keepsEnoughDetail(_ resolution: Int) -> Bool {
    resolution >= min(survey.sides.largest, size.longerSide) / 2
  }

  private var resolutionNote: String? {
    guard let resolution else { return nil }
    let consequence =
      keepsEnoughDetail(resolution)
      ? "so that blur cannot reveal it, `resolution` reduces all images to this size"
      : "models may recognize it by its blur. `resolution: \(resolution)` would prevent that, but remove most details"
    return "one class has images of only \(resolution) pixels; \(consequence)"
  }

  /// The factor of reduction from which thin lines and small spots fade.
  private static let strongReduction = 6

  private var reductionNote: String? {
    let side = max(survey.sides.largest, survey.size.longerSide)
    let factor = side / size.longerSide
    guard factor >= Self.strongReduction else { return nil }
    return """
      images of \(side) pixels are reduced to \(size.longerSide); if details of less than \(factor) pixels matter, set \
      a larger `size`, or `crop`
      """
  }
}
