import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Mitigations
import Networks

/// A new study file for a folder of images. The study trains a few models within minutes.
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

    fileprivate var arguments: String {
      var text = ""
      if let model { text += " --model \(model)" }
      if let epochs { text += " --epochs \(epochs)" }
      if let counterexamples { text += " --counterexamples \(counterexamples.shellWord)" }
      return text
    }
  }

  /// The most accurate models on images of different kinds (`pretrained.md` in the manual); `small` takes a third of
  /// the time.
  package static let namedChoices = ["best": "dinov2_small", "small": "resnet18"]

  package static func architecture(named model: String) -> Architecture? {
    Architecture(named: namedChoices[model] ?? model)
  }

  package let name: String
  private let survey: DatasetSurvey
  private let folder: URL
  private let directory: URL
  private let options: Options
  private let architecture: Architecture

  /// The masks that `heatsweep masks` has made for the folder, which replace its own; `nil` for none.
  package var madeMasks: MadeMasks?

  /// Whether the surroundings of the masked regions reveal the class so well that a model will use them. This is known
  /// only after the images have been read.
  package enum Surroundings: Sendable {
    case harmless, revealing

    /// The images could not be read. The study has all arms that it may need.
    case unchecked
  }

  package var surroundings = Surroundings.harmless

  /// The column whose values are the groups. This is known only after the images have been read, since the test needs
  /// their patients, and those images that can be used.
  package enum Group: Sendable, Equatable {
    case none
    case column(String)

    /// Only test images contradict the column, so that no arm can be adjusted for it.
    case testedColumn(String)

    /// The images could not be read.
    case unchecked
  }

  package var group = Group.none

  private static let unscreenedComment = "The images could not be read, so that no column was chosen as the `group`."

  /// Returns whether a study file is that of a draft whose `surroundings` or `group` are `unchecked`.
  package static func isUnchecked(_ text: String) -> Bool {
    text.contains(uncheckedComment) || text.contains(unscreenedComment)
  }

  /// Returns whether a study file is this draft's text, with any `surroundings` and `group`.
  package func couldHaveWritten(_ text: String) -> Bool {
    let experiments = (try? StudyFile(text: text, name: name))?.root.node.fields?.first {
      $0.name.text == "experiments"
    }
    let data = experiments?.value.list?.first?.fields?.first { $0.name.text == "data" }
    let column = data?.value.fields?.first { $0.name.text == "group" }?.value.text
    let groups: [Group] = [column.map(Group.column) ?? .none, .unchecked]
    return [Surroundings.harmless, .revealing, .unchecked].contains { surroundings in
      groups.contains { group in
        var draft = self
        draft.surroundings = surroundings
        draft.group = group
        return draft.text == text
      }
    }
  }

  private static let uncheckedComment = "Needed if the surroundings of the masks reveal the class, which is not known:"

  /// Whether `surroundings` changes the study.
  package var dependsOnSurroundings: Bool { hasMasks && !marksArtefacts && architecture.pretrainedWeights != nil }

  private var hasMasks: Bool { survey.hasMasks || madeMasks != nil }

  private var marksArtefacts: Bool { madeMasks?.irrelevantValues.isEmpty == false }

  /// Whether the attention of a pretrained network can find the objects in images without masks.
  private var canFindObjects: Bool {
    guard !hasMasks, architecture.pretrainedWeights != nil else { return false }
    let network = try? architecture.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: 3, classCount: 2)
    return network?.attendsToLocatorCells == true
  }

  /// Whether the images can have a `group`. Counterexamples are groups already.
  package var dependsOnColumns: Bool { survey.hasColumns && options.counterexamples == nil }

  package var notes: [String] { survey.notes + [resolutionNote, reductionNote].compactMap(\.self) }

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
    self.folder = folder
    self.directory = directory
    self.options = options
    self.architecture = architecture
  }

  package static func name(of folder: URL) -> String {
    let name = StudyField.validName(for: folder.standardizedFileURL.lastPathComponent)
    return name.isEmpty ? "images" : name
  }

  /// The beginning of the study file, by which a later run of the command recognizes the file.
  package static func heading(of folder: URL, _ directory: URL, _ options: Options = Options()) -> String {
    "# " + origin(of: folder, directory, options)
  }

  private static func origin(of folder: URL, _ directory: URL, _ options: Options) -> String {
    let path = path(folder.standardizedFileURL.path, from: directory)
    return "Written by `heatsweep run \(path.shellWord)\(options.arguments)`"
  }

  /// A path relative to a directory that contains it, or else an absolute path.
  package static func path(_ path: String, from directory: URL) -> String {
    let directory = directory.standardizedFileURL.path
    guard path != directory else { return "." }
    let prefix = directory.hasSuffix("/") ? directory : directory + "/"
    return path.hasPrefix(prefix) ? String(path.dropFirst(prefix.count)) : path
  }
}

extension StudyDraft {
  /// The side of a square image with as many pixels as pretrained networks need.
  private static let pretrainedSide = 224.0

  /// The same for the smaller images that the study file suggests to save time.
  private static let fastSide = 140.0

  /// The maximum number of images for a cross-validation. Of more images, only a part is tested.
  private static let maxFoldedImages = 5_000

  package var text: String {
    let classes = survey.classes.isEmpty ? "whose class is not clear" : "of \(survey.classes.count) classes"
    let images = "\(survey.imageCount) images \(classes)"
    let heading = [
      "\(Self.origin(of: folder, directory, options)) for \(images).",
      "For the next study, change the name and other settings, and run the command again.",
      "`heatsweep reference fields` and `heatsweep reference data` describe all fields.",
    ]
    var document = StudyDocument(heading: heading, experiment: name)
    document.settings = settings
    document.data = data
    document.arms = arms + adjustedArm
    if options.counterexamples != nil { document.comparison = StudyDocument.retrainingComparison }
    return document.text
  }

  private var settings: [YAMLEntry] {
    var fields: [YAMLEntry] = [
      .field("name", .text(name), comment: "the results are in heatsweep-output-\(name)"),
      .field("seed", 1, comment: "determines all randomness"),
    ]
    fields += model
    if let epochs = options.epochs { fields.append(.field("epochs", .number(epochs))) }
    fields.append(.field("trials_per_arm", .number(folds ?? 3), comment: "models per arm"))
    return fields
  }

  private var data: [YAMLEntry] {
    var fields = source
    if let folder = options.counterexamples {
      fields.append(.field("counterexamples", path(folder), comment: "images in which the shortcut misleads"))
    }
    let sides: YAMLValue = [.number(size.rows), .number(size.columns)]
    fields.append(.field("size", sides, comment: "rows and columns to which images are resized"))
    if architecture.pretrainedWeights != nil {
      let smaller = size(likeSquareOf: Self.fastSide)
      let cost = "takes less than half of the time, but can cost much accuracy."
      fields.append(.comment("The size [\(smaller.rows), \(smaller.columns)] \(cost)"))
    }
    if let resolution {
      let reason = "blurs all images alike, since one class has smaller images"
      let field = YAMLEntry.field("resolution", .number(resolution), comment: reason)
      fields.append(keepsEnoughDetail(resolution) ? field : .disabled(field))
    }
    if let folds {
      let reason = "cross-validation: each model is tested on other images"
      fields.append(.field("split", ["folds": .number(folds)], comment: reason))
    }
    if survey.hasSites {
      fields.append(.comment("To test each site by models that have not seen it, set instead: split: {folds: site}"))
    }
    switch group {
    case .none: break
    case .column(let name), .testedColumn(let name):
      fields.append(.field("group", .text(name), comment: "associated with the class"))
    case .unchecked: fields.append(.comment(Self.unscreenedComment))
    }
    return fields + masks
  }

  private var adjustedArm: [YAMLEntry] {
    guard case .column = group else { return [] }
    let mitigation: YAMLValue = hasMasks ? ["recommended", "group_adjustment"] : "group_adjustment"
    return [
      .comment(
        "The cure if the group is a shortcut. It is chosen only if models follow the group, and it clearly helps:"),
      .item(["name": "adjusted", "mitigation": mitigation]),
    ]
  }

  private var arms: [YAMLEntry] {
    var arms: [YAMLEntry] = [.item(["name": "baseline"])]
    if options.counterexamples != nil {
      arms.append(.item(["name": "retrained", "mitigation": "last_layer_retraining"]))
    }
    let recommended = YAMLEntry.item(["name": "recommended", "mitigation": "recommended"])
    let loss = YAMLEntry.item(["name": "heatmap_loss", "mitigation": "cam_variance"])
    let exchange = YAMLEntry.item(["name": "exchange", "mitigation": "background_exchange"])
    if canFindObjects {
      let reason =
        survey.isInColor
        ? "Classifies the objects that the network’s attention finds, and keeps its map flat around them:"
        : "Left out for gray images, since the network’s attention has found nothing useful in X-rays:"
      arms += [.comment(reason), survey.isInColor ? loss : .disabled(loss)]
      let cost = "These use the same regions, but send the images through the network again, which is slow:"
      return arms + [.comment(cost), .disabled(recommended), .disabled(exchange)]
    }
    guard hasMasks else { return arms + [.disabled(recommended)] }
    arms.append(recommended)
    // For a network that is trained as a whole, and for artefacts, `recommended` is background exchange.
    guard dependsOnSurroundings else { return arms }
    arms.append(loss)
    switch surroundings {
    case .revealing: return arms + [.comment("The surroundings of the masks reveal the class:"), exchange]
    case .unchecked: return arms + [.comment(Self.uncheckedComment), exchange]
    case .harmless:
      let reason = "Left out, since it is slow, and helps only if the surroundings reveal the class:"
      return arms + [.comment(reason), .disabled(exchange)]
    }
  }

  /// The number of folds. Last layers are trained so fast that all images can be tested by models not trained on them.
  private var folds: Int? {
    guard architecture.pretrainedWeights != nil, !survey.definesSplits, survey.imageCount <= Self.maxFoldedImages else {
      return nil
    }
    // With masks or a heatmap loss, each fold takes longer.
    return hasMasks || (canFindObjects && survey.isInColor) ? 5 : 10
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
    guard dependsOnSurroundings, surroundings == .harmless else {
      return .field("evaluation", ["methods": ["hirescam"]])
    }
    return .field(
      "evaluation", ["methods": ["hirescam"], "robustness": .boolean(false)],
      comment: "`true` adds `robust_accuracy`")
  }

  private func path(_ path: String) -> YAMLValue {
    .text(Self.path(path, from: directory))
  }

  /// The size of the prepared images: as many pixels as pretrained networks need, or else the median size, reduced to
  /// at most 128 pixels per side.
  private var size: PixelSize {
    guard architecture.pretrainedWeights == nil else { return size(likeSquareOf: Self.pretrainedSide) }
    let scale = 128 / Double(max(survey.size.rows, survey.size.columns))

    func side(_ length: Int) -> Int {
      // Multiples of 4 are easier to read. The network `compact` halves images five times, and so needs 32 pixels.
      max(scale >= 1 ? length : Int((Double(length) * scale / 4).rounded()) * 4, 32)
    }

    return PixelSize(rows: side(survey.size.rows), columns: side(survey.size.columns))
  }

  /// Returns the size in the shape of the images that has about as many pixels as a square, and suits the network.
  private func size(likeSquareOf side: Double) -> PixelSize {
    let unit = Double(architecture.sizeUnit)
    let ratio = min(max(Double(survey.size.rows) / Double(survey.size.columns), 0.5), 2)

    func rounded(_ length: Double) -> Int {
      Int((length / unit).rounded() * unit)
    }

    return PixelSize(rows: rounded(side * ratio.squareRoot()), columns: rounded(side / ratio.squareRoot()))
  }

  /// A resolution that all images have, if the images of one class are smaller than the others and must be enlarged.
  private var resolution: Int? {
    let (smallest, largest) = survey.sides
    let isEnlarged = (8..<max(size.rows, size.columns)).contains(smallest)
    return isEnlarged && Double(largest) > 1.25 * Double(smallest) ? smallest : nil
  }

  /// Returns whether a resolution is at least half of that which the largest images would have without it.
  private func keepsEnoughDetail(_ resolution: Int) -> Bool {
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

  private var source: [YAMLEntry] {
    // A survey always has a layout.
    guard let own = survey.settings.source.layout else { return [] }
    let layout = madeMasks == nil ? own : own.withoutMasks
    var fields = layout.fields { Self.path($0, from: directory) }
    if !layout.isFolder, !layout.images.isEmpty {
      let roles = "{label}, {patient}, {view}, {slice}, {split} and {site}"
      fields.insert(.comment("A guess. Fields other than \(roles) pair files, and are screened."), at: 0)
    } else if layout.table?.columns.isEmpty == false {
      fields.insert(.comment("The columns are guessed from their names."), at: 0)
    }
    guard let patients = survey.patients else { return fields }
    return fields + [
      .comment("A guess: \(patients.description). If each file is another patient, set `none`."),
      .field("patients", YAMLValue(patients.patterns)),
    ]
  }

  /// The fields that name the masks, or comments that explain how to add masks.
  private var masks: [YAMLEntry] {
    if let madeMasks {
      // Beside patterns, annotations may define the classes.
      let annotations = survey.settings.source.layout?.images.isEmpty == false ? survey.settings.annotations : nil
      return (annotations.map { [.field("annotations", path($0))] } ?? []) + madeMasks.fields(from: directory)
    }
    guard survey.hasMasks else { return maskExamples }
    var fields: [YAMLEntry] = []
    if let folder = survey.settings.maskFolder { fields.append(.field("masks", path(folder))) }
    if let search = survey.settings.maskSearch {
      fields.append(.field("masks", .text(search.rawValue), comment: "recognized by their pixels and names"))
    }
    if let annotations = survey.settings.annotations { fields.append(.field("annotations", path(annotations))) }
    let hint = "If masks mark what models should ignore, such as a ruler, set `irrelevant` to their values:"
    return fields + [.comment("\(hint) irrelevant: [255]")]
  }

  private var maskExamples: [YAMLEntry] {
    let examples: [YAMLEntry] = [
      .field("ignore", ["box": [0, 0, 60, 20]], comment: "irrelevant in every image: left, top, right and bottom"),
      .field("masks", "masks", comment: "a folder with a mask per image, such as masks/cat/1.png for cat/1.jpg"),
      .field("annotations", "annotations.json", comment: "objects in a file or folder of \(AnnotationFiles.formats)"),
    ]
    let replacement = "To use your own regions instead of the network’s, remove the `#` before one of these lines:"
    let explanation = """
      Without masks, the study cannot measure whether models rely on a region, such as the background. To measure
      it, and to train against it, remove the `#` before the arm `recommended` and before one of these lines:
      """
    return [.comment(canFindObjects && survey.isInColor ? replacement : explanation)] + examples.map(YAMLEntry.disabled)
  }
}
