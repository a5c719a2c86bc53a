import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import Studies
import StudyTestKit
import Testing

/// Studies of folders without a study file, and studies of images without masks.
@Suite struct StudyDraftTests {
  /// Without pretrained weights, which tests cannot download.
  private static let options = StudyDraft.Options(model: "compact")

  private static func studyText(data: String) -> String {
    "name: photos\nexperiments: [{name: photos, data: {\(data)}, arms: [{name: baseline}]}]\n"
  }

  /// Runs `body` with a directory that contains `photos`, with 12 images of 120 x 160 pixels in the folders `cat` and
  /// `dog`.
  private func withPhotos(_ folder: String = "photos", _ body: (URL) throws -> Void) throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    defer { try? FileManager.default.removeItem(at: directory) }
    for number in 0..<12 {
      let path = "\(folder)/\(number % 2 == 0 ? "cat" : "dog")/\(number).png"
      try write([UInt8](repeating: UInt8(10 * number), count: 120 * 160), to: directory.appending(path: path))
    }
    try body(directory)
  }

  private func write(_ pixels: [UInt8], width: Int = 160, to file: URL) throws {
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try PNGWriter.encode(pixels, width: width, height: pixels.count / width, as: .gray).write(to: file)
  }

  private func study(_ draft: StudyDraft, _ directory: URL, group: ScreenedColumn? = nil) throws -> Study {
    let text = draft.fileText(after: .done(group: group))
    let study = try StudyFile.parse(text: text, name: "photos.yaml", directory: directory)
    var settings = draft.dataset
    settings.group = group?.name
    // Otherwise, the images would be prepared a second time for the study.
    #expect(study.experiments[0].source.customDataset?.settings == settings)
    return study
  }

  @Test func `without masks, only the baseline is trained, unless the border is to be ignored`() throws {
    try withPhotos { directory in
      let draft = try StudyDraft(
        folder: directory.appending(path: "photos"), directory: directory, options: Self.options)
      #expect(draft.text.hasPrefix("# Written by `heatsweep run photos --model compact` for 12 images of 2 classes."))
      #expect(draft.text.contains("\n      folder: photos\n      # positive: CLASS "), "\(draft.text)")
      #expect(draft.text.contains("size: [96, 128] "))
      #expect(draft.notes.isEmpty)
      let study = try study(draft, directory)
      #expect(study.name == "photos" && study.experiments[0].source.format.classes == ["cat", "dog"])
      #expect(study.experiments[0].arms.map(\.name) == ["baseline"] && !study.experiments[0].runsSwapTest)
      var options = StudyDraft.Options(model: "compact")
      options.ignoresBorder = true
      let centered = try self.study(
        StudyDraft(folder: directory.appending(path: "photos"), directory: directory, options: options), directory)
      #expect(centered.experiments[0].arms[1].isAlwaysRecommended && centered.experiments[0].runsSwapTest)
      #expect(StudyDraft.Options().keepingArms(of: centered).ignoresBorder)
      #expect(StudyGrowth(from: study, to: centered).violations.isEmpty)
      #expect(StudyGrowth(from: centered, to: study).violations.map(\.field) == ["evaluation", "arms"])
      #expect(study.experiments[0].trialsPerArm == 3)
    }
  }

  @Test func `comments lead to attention`() throws {
    try withPhotos { directory in
      let text = try StudyDraft(folder: directory.appending(path: "photos"), directory: directory).text
      let edited = text.replacing("# region: attention", with: "region: attention")
        .replacing("# - {name: cam_variance", with: "- {name: cam_variance").replacing(
          "swap_test: never", with: "swap_test: auto")
      let experiment = try StudyFile.parse(text: edited, name: "photos.yaml", withStandInsIn: directory).experiments[0]
      #expect(
        experiment.arms.map(\.name) == ["baseline", "cam_variance"] && edited.contains("\n      region: attention"))
    }
  }

  @Test func `many images are not made smaller, and the file says how to save time`() throws {
    try withPhotos { directory in
      let folder = directory.appending(path: "photos")
      for number in 12...10_000 {
        let name = "\(number % 2 == 0 ? "cat" : "dog")/\(number).png"
        try FileManager.default.linkItem(at: folder.appending(path: "cat/0.png"), to: folder.appending(path: name))
      }
      let text = try StudyDraft(folder: folder, directory: directory).text
      #expect(text.contains("size: [196, 252] ") && text.contains("# The size [126, 168] takes less"), "\(text)")
    }
  }

  @Test func `stamp tells whether the file was edited, and belongs to one command`() throws {
    try withPhotos { directory in
      let draft = try StudyDraft(folder: directory.appending(path: "photos"), directory: directory)

      func stamp(_ text: String) -> StudyFileChecksum? {
        StudyFileChecksum(in: text, command: "heatsweep run photos")
      }

      #expect(stamp(draft.text)?.isEdited == false)
      for edited in [draft.text.replacing("seed: 1", with: "seed: 2"), draft.text + "epochs: 3\n", "#\n" + draft.text] {
        #expect(stamp(edited)?.isEdited == true)
      }
      #expect(StudyFileChecksum(in: draft.text, command: "heatsweep run photos --epochs 3") == nil)
      #expect(stamp("name: photos\n") == nil)
      #expect(stamp(draft.fileText(after: .failed))?.isEdited == false)
    }
  }

  @Test(arguments: [[], [255]] as [[UInt8]]) func `pseudo-masks become the masks`(irrelevantValues: [UInt8]) throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      let folder = directory.appending(path: "predicted")
      try write((0..<120 * 160).map { $0 < 5000 ? 255 : 0 }, to: folder.appending(path: "cat/0.png"))
      let masks = PseudoMaskManifest(
        files: .folder(folder.path), irrelevantValues: irrelevantValues, source: photos, studyText: "", time: 1)
      var draft = try StudyDraft(folder: photos, directory: directory, options: Self.options)
      #expect(try !masks.isUsed(by: StudyFile(text: draft.text, name: "photos.yaml", directory: directory)))
      draft = try StudyDraft(folder: photos, directory: directory, options: Self.options, pseudoMasks: masks)
      #expect(try masks.isUsed(by: StudyFile(text: draft.text, name: "photos.yaml", directory: directory)))
      #expect(try study(draft, directory).experiments[0].arms.map(\.name) == ["baseline", "background_exchange"])
    }
  }

  @Test(arguments: [40, 100])
  func `small images of one class determine the resolution of all, unless they are thumbnails`(side: Int) throws {
    try withPhotos { directory in
      let folder = directory.appending(path: "photos")
      #expect(try !StudyDraft(folder: folder, directory: directory).text.contains("resolution:"))
      for number in stride(from: 1, to: 12, by: 2) {
        try write(
          [UInt8](repeating: 90, count: 30 * side), width: side, to: folder.appending(path: "dog/\(number).png"))
      }
      let draft = try StudyDraft(folder: folder, directory: directory)
      #expect(draft.notes.contains { $0.hasPrefix("in one class, the median image has only \(side) pixels") })
      let source = try StudyFile.parse(text: draft.text, name: "photos.yaml", withStandInsIn: directory).experiments[0]
        .source
      #expect(source.customDataset?.settings.maxResolution == (side == 100 ? 100 : nil))
    }
  }

  private func writeMasks(in directory: URL) throws {
    for number in 0..<12 {
      let path = "photos/masks/\(number % 2 == 0 ? "cat" : "dog")/\(number).png"
      try write((0..<120 * 160).map { $0 < 5000 ? 255 : 0 }, to: directory.appending(path: path))
    }
  }

  private func writeCounterexamples(in directory: URL) throws {
    for number in 0..<12 {
      let path = "reversed/\(number % 2 == 0 ? "cat" : "dog")/\(number).png"
      // Stripes of different widths.
      try write(
        (0..<120 * 160).map { $0 % 160 / (number + 5) % 2 == 0 ? 200 : 50 }, to: directory.appending(path: path))
    }
  }

  @Test func `last layer is trained on counterexamples`() throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      try writeCounterexamples(in: directory)
      let options = StudyDraft.Options(model: "compact", counterexamples: "reversed")
      let draft = try StudyDraft(folder: photos, directory: directory, options: options)
      #expect(
        draft.text.hasPrefix("# Written by `heatsweep run photos --model compact --counterexamples reversed` for "))
      let study = try study(draft, directory)
      #expect(study.experiments[0].arms.map(\.settings.mitigation?.type) == [nil, .lastLayerRetraining])
      #expect(study.plannedComparisons.map(\.metric) == [Metric(.worstGroupAccuracy), .testAccuracy])
      #expect(study.experiments[0].source.format.groups == ["counterexamples", "original"])

      let text = draft.text.replacing("counterexamples: reversed ", with: "color: gray ")
      let error = #expect(throws: DocumentError.self) {
        try StudyFile.parse(text: text, name: "photos.yaml", directory: directory)
      }
      #expect(error?.description.contains("set `counterexamples` or `group` in `data`") == true)
    }
  }

  @Test(arguments: [false, true]) func `group gets an adjusted arm, which is compared like the others`(hasMasks: Bool)
    throws
  {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      #expect(try !StudyDraft(folder: photos, directory: directory).needsConfounderCheck)
      let paths = (0..<12).map { "\($0 % 2 == 0 ? "cat" : "dog")/\($0).png" }
      let rows = paths.enumerated().map { "\($1),\($1.prefix(3)),\($0 < 5 ? "Yes" : "No")\n" }
      try Data(("image,label,Marks\n" + rows.joined()).utf8).write(to: photos.appending(path: "metadata.csv"))
      for path in paths where hasMasks {
        try write((0..<120 * 160).map { $0 < 5000 ? 255 : 0 }, to: photos.appending(path: "masks/\(path)"))
      }
      let draft = try StudyDraft(folder: photos, directory: directory, options: Self.options)
      #expect(draft.needsConfounderCheck)
      let plain = try study(draft, directory)
      let patients = Array(0..<80)
      let marks = ImageColumn(
        name: "Marks", kind: .category, values: ["No", "Yes"], indices: patients.map { $0 < 40 ? 0 : 1 })
      let group = ScreenedColumn(
        marks, classes: patients.map { $0 % 2 }, classCount: 2, patients: patients, isAssociated: true)
      let adjusted = try study(draft, directory, group: group)
      let arm = try #require(adjusted.experiments[0].arms.last)
      #expect(arm.name == (hasMasks ? "background_exchange_adjusted" : "group_adjustment") && !arm.isAlwaysRecommended)
      #expect(arm.settings.mitigations.map(\.type) == (hasMasks ? [.backgroundExchange] : []) + [.groupAdjustment])
      #expect(adjusted.experiments[0].source.format.groups == ["No", "Yes"])
      #expect(adjusted.plannedComparisons.filter { $0.arm != arm.name } == plain.plannedComparisons)
      #expect(adjusted.plannedComparisons.contains { $0.arm == arm.name })
      #expect(adjusted.trials().dropLast(3).map(\.identity) == plain.trials().map(\.identity))
    }
  }

  @Test func `command in the heading can be pasted`() {
    let folder = URL(filePath: "/data/my photos")
    #expect(StudyDraft.command(for: folder, .init(), in: URL(filePath: "/data")) == "heatsweep run 'my photos'")
  }

  @Test func `the head of a pretrained network is trained by default`() throws {
    try withPhotos { directory in
      let folder = directory.appending(path: "photos")
      let draft = try StudyDraft(folder: folder, directory: directory)
      #expect(draft.text.hasPrefix("# Written by `heatsweep run photos` for 12 images of 2 classes."))
      let experiment = try StudyFile.parse(text: draft.text, name: "photos.yaml", withStandInsIn: directory)
        .experiments[0]
      #expect(
        experiment.arms[0].settings.model == .named("dinov2_small")
          && experiment.arms[0].settings.weights?.title == "dinov2-small")
      #expect(experiment.arms[0].settings.trainableLayers == .head)

      let other = StudyDraft.Options(model: "resnet18", epochs: 30)
      let text = try StudyDraft(folder: folder, directory: directory, options: other).text
      #expect(text.hasPrefix("# Written by `heatsweep run photos --model resnet18 --epochs 30`"))
      // The sides are multiples of 32 pixels, in the shape of the images.
      #expect(text.contains("size: [192, 256] "), "\(text)")
      let resnet = try StudyFile.parse(text: text, name: "photos.yaml", withStandInsIn: directory).experiments[0]
      #expect(resnet.arms[0].settings.weights?.title == "resnet18.a1_in1k" && resnet.arms[0].settings.epochs == 30)
    }
  }

  @Test(arguments: [nil, 20], [nil, "reversed"])
  func `arms differ only in their mitigations, whatever the options`(epochs: Int?, counterexamples: String?) throws {
    try withPhotos { directory in
      try writeCounterexamples(in: directory)
      try writeMasks(in: directory)
      let options = StudyDraft.Options(epochs: epochs, counterexamples: counterexamples)
      let draft = try StudyDraft(folder: directory.appending(path: "photos"), directory: directory, options: options)
      let text = draft.text.replacing("# - {name: ", with: "- {name: ")
      let arms = try StudyFile.parse(text: text, name: "photos.yaml", withStandInsIn: directory).experiments[0].arms
      #expect(arms.count > 1 && arms.dropFirst().allSatisfy { $0.differingSettings(from: arms[0]) == ["mitigation"] })
      #expect(arms[0].settings.isLinearProbe == (epochs == nil))
      #expect(text.contains("\nrefit: false") == (epochs == nil && counterexamples != nil))
    }
  }

  @Test(arguments: ["masks", "photos_masks"])
  func `masks outside the folder are not used`(name: String) throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      let alone = try StudyDraft(folder: photos, directory: directory, options: Self.options)
      let masks = directory.appending(path: name)
      try write((0..<120 * 160).map { $0 < 5000 ? 255 : 0 }, to: masks.appending(path: "cat/0.png"))
      let draft = try StudyDraft(folder: photos, directory: directory, options: Self.options)
      #expect(draft.text == alone.text)
    }
  }

  @Test func `masks in the folder are used`() throws {
    try withPhotos { directory in
      try writeMasks(in: directory)
      let draft = try StudyDraft(
        folder: directory.appending(path: "photos"), directory: directory, options: Self.options)
      let study = try study(draft, directory)
      #expect(study.experiments[0].source.format.regions == [.inside])
      #expect(study.experiments[0].arms.map(\.name) == ["baseline", "background_exchange"])
      #expect(study.experiments[0].arms[1].isAlwaysRecommended)
      let frozen = try StudyDraft(folder: directory.appending(path: "photos"), directory: directory)
      let experiment = try StudyFile.parse(text: frozen.text, name: "photos.yaml", withStandInsIn: directory)
        .experiments[0]
      #expect(experiment.arms.map(\.name) == ["baseline", "region_ensemble", "cam_variance"])
      #expect(experiment.arms.map(\.isAlwaysRecommended) == [false, true, false])
      #expect(experiment.evaluation.skipsRobustness && experiment.evaluation.swapTest == .always)
    }
  }

  @Test func `patterns select external images`() throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      for number in 0..<12 {
        let name = "\(number)_\(number % 2 == 0 ? "cat" : "dog").png"
        try write([UInt8](repeating: UInt8(number), count: 120 * 160), to: directory.appending(path: "flat/\(name)"))
      }
      let external = "external: {root: \(photos.lastPathComponent), images: '{label}/{id,1.}.png'}\n"
      let text = Self.studyText(data: "root: flat, images: '*_{label}.png'") + external
      let study = try StudyFile.parse(text: text, name: "photos.yaml", directory: directory)
      let source = study.experiments[0].source
      #expect(source.format.classes == ["cat", "dog"])
      let list = try ImageList(study.external[0], for: source.preprocessing)
      #expect(try source.preprocessing.read(list).images.names == ["cat/10.png", "dog/11.png"])
    }
  }

  @Test func `masks of a table may have a suffix`() throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      let rows = (0..<12).map { "\($0),\($0 % 2)\n" }
      try Data(("id,ill\n" + rows.joined()).utf8).write(to: photos.appending(path: "labels.csv"))
      for number in 0..<12 {
        try write((0..<120 * 160).map { $0 < 5000 ? 255 : 0 }, to: photos.appending(path: "gt/\(number)_gt.png"))
      }
      let text = Self.studyText(data: "table: photos/labels.csv, columns: {image: id, label: ill}, masks: photos/gt")
      let format = try StudyFile.parse(text: text, name: "photos.yaml", directory: directory).experiments[0].source
        .format
      #expect(format.classes == ["0", "1"] && format.regions == [.inside])
    }
  }

  /// Like MNIST.
  @Test func `small images are enlarged for the model`() throws {
    try withPhotos { directory in
      for number in 0..<12 {
        let file = directory.appending(path: "photos/\(number % 2 == 0 ? "cat" : "dog")/\(number).png")
        try PNGWriter.encode([UInt8](repeating: UInt8(number), count: 28 * 28), width: 28, height: 28, as: .gray).write(
          to: file)
      }
      let draft = try StudyDraft(
        folder: directory.appending(path: "photos"), directory: directory, options: Self.options)
      #expect(try study(draft, directory).experiments[0].source.format.height == 32)
      let small = draft.text.replacing("size: [32, 32]", with: "size: [28, 28]")
      let error = #expect(throws: DocumentError.self) {
        try StudyFile.parse(text: small, name: "photos.yaml", directory: directory)
      }
      #expect(error?.description.contains("Set a `size` of at least [32, 32] in `data`") == true)
    }
  }

  @Test func `labels of a table replace the folders only if the study file says so`() throws {
    try withPhotos { directory in
      let photos = directory.appending(path: "photos")
      let rows = (0..<12).map { "\($0),\($0 < 6 ? "pug" : "beagle")\n" }
      try Data(("id,breed\n" + rows.joined()).utf8).write(to: photos.appending(path: "labels.csv"))
      let draft = try StudyDraft(folder: photos, directory: directory, options: Self.options)
      #expect(try study(draft, directory).experiments[0].source.format.classes == ["cat", "dog"])
      let text = Self.studyText(data: "table: photos/labels.csv, columns: {image: id, label: breed}")
      let stated = try StudyFile.parse(text: text, name: "photos.yaml", directory: directory)
      #expect(stated.experiments[0].source.format.classes == ["beagle", "pug"])
    }
  }

  @Test(arguments: ["none", "{patient}.png"]) func `stated patients are written into the file`(rule: String) throws {
    try withPhotos { directory in
      let options = StudyDraft.Options(model: "compact", patients: try PatientRule(rule))
      let draft = try StudyDraft(folder: directory.appending(path: "photos"), directory: directory, options: options)
      #expect(draft.text.hasPrefix("# Written by `heatsweep run photos --model compact --patients "))
      #expect(try study(draft, directory).experiments[0].source.customDataset?.settings.patients == options.patients)
    }
  }

  @Test func `any folder name gives valid names`() throws {
    for (folder, name) in [("Größe, Teil 1", "Gro-e-Teil-1"), ("_a.b", "a.b"), ("写真", "images")] {
      try withPhotos(folder) { directory in
        let draft = try StudyDraft(
          folder: directory.appending(path: folder), directory: directory, options: Self.options)
        #expect(draft.name == name)
        #expect(try study(draft, directory).name == name)
      }
    }
  }

  @Test func `what needs masks is rejected without masks`() throws {
    try withPhotos { directory in
      func message(_ fields: String) -> String? {
        let text = """
          name: photos
          seed: 1
          epochs: 1
          batch_size: 2
          trials_per_arm: 1
          learning_rate: 1e-3
          experiments:
            - name: photos
              data: {folder: photos}
              arms: [{name: a}, {name: b}]
          \(fields)
          """
        do {
          _ = try StudyFile.parse(text: text, name: "s", directory: directory)
          return nil
        } catch {
          return "\(error)"
        }
      }

      let advice =
        " needs masks, and no image has one. Add `masks` (a folder or a pattern), `annotations` or "
        + "`irrelevant_boxes` to `data`, or remove "
      #expect(message("") == nil)
      let expected = "s:10: experiments[0].arms[0]: `energy`\(advice)`energy`. Without masks, use `second_pass`"
      #expect(message("mitigation: {type: energy}")?.hasPrefix(expected) == true)
      #expect(message("mitigation: recommended") == nil)
      for metric in ["robust_accuracy", "gradcam_inside"] {
        #expect(
          message("comparisons: [{reference: a, arms: [b], metrics: [test_accuracy, \(metric)]}]")
            == "s:11: comparisons[0].metrics[1]: `\(metric)`\(advice)`\(metric)`")
      }
    }
  }
}

extension StudyDraft {
  /// Creates the draft for a folder that has a conventional layout.
  fileprivate init(
    folder: URL, directory: URL, options: Options = Options(), pseudoMasks: PseudoMaskManifest? = nil
  ) throws {
    let files = try FileTree(below: folder, skipsUnreadable: true).inputFiles
    let dataset = try #require(DatasetSettings(conventionalFolder: folder.path, files: files))
    try self.init(folder: folder, dataset: dataset, directory: directory, options: options, pseudoMasks: pseudoMasks)
  }

  fileprivate var text: String { fileText(after: .nothingFound) }
}
