import ArgumentParser
import Dashboard
import DashboardPage
import Datasets
import Documents
import Files
import Foundation
import Images
import Studies
import StudyRuns
import Synchronization

struct CounterexamplesCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "counterexamples",
    abstract: "Choose images in which a shortcut misleads the models, to retrain their last layer.",
    discussion: """
      Serves a page with the images that the models of a study get wrong. Choose about ten per class, such as cats on \
      grass. heatsweep copies them to a folder, and writes a study that compares models with and without a last layer \
      trained on them.

      Example: heatsweep counterexamples photos --web 8080
      """)

  /// The number of images that each class needs, as in the field `counterexamples`.
  private static let minPerClass = 3

  private static let maxPictures = 60

  @OptionGroup var study: StudyArgument

  @Option(help: .value("address", "Address of the page: PORT or ADDRESS:PORT; 0 selects a free port.")) var web = "8080"

  private struct Picture: Encodable, Sendable {
    let label: String
    let source: String
    let name: String
    let className: String
  }

  private struct PageData: Encodable {
    let study: String
    let pictures: [Picture]
    let chosen: [Int]
  }

  func run() throws {
    let datasets = try CacheOptions.ofLastLaunch(in: StudyDirectory(ofStudy: study.study).url).makeDatasetStore()
    let original = try DerivedStudy(study.studyFile(datasets: datasets), experiment: nil)
    let records = try StudyDirectory(StudyDirectory.defaultURL(study: original.name)).records.filter {
      $0.trial.experiment.name == original.experiment && $0.trial.arm.name == original.plainArm
        && $0.result?.test != nil
    }
    guard let source = records.first?.trial.experiment.source, let files = try source.imageFiles() else {
      throw HeatsweepError(
        "\(study.study): needs a study of image files with trained models; first run: heatsweep run \(study.study)")
    }
    let pictures = try misclassified(records, from: datasets)
    guard !pictures.isEmpty else {
      print("No test image is classified wrongly. Use images from elsewhere: --counterexamples FOLDER")
      return
    }
    let folder = URL(filePath: "heatsweep-counterexamples-\(original.name)")
    let chosen = Mutex<Set<Int>>([])
    try EditorPage.errors.serve(at: try WebAddress(web), directory: folder, purpose: "choose counterexamples") {
      let data = PageData(study: original.name, pictures: pictures, chosen: chosen.withLock { $0.sorted() })
      return try EditorPage.errors.html(data: data)
    } change: { fields in
      let counts = chosen.withLock { chosen in
        if let picture = fields["picture"].flatMap({ Int($0) }), pictures.indices.contains(picture) {
          chosen.formSymmetricDifference([picture])
        }
        return Dictionary(grouping: chosen) { pictures[$0].className }.mapValues(\.count)
      }
      let text = source.format.classes.map { "\(counts[$0] ?? 0) of \($0)" }.joined(separator: ", ")
      guard fields["finish"] != nil else { return text }
      guard source.format.classes.allSatisfy({ counts[$0, default: 0] >= Self.minPerClass }) else {
        throw HTTPError(status: 400, reason: "choose at least \(Self.minPerClass) of each class; so far \(text)")
      }
      return "heatsweep writes a study. The terminal shows how to continue."
    }
    // The images that an earlier run has chosen are removed.
    try? FileManager.default.removeItem(at: folder)
    for number in chosen.withLock({ $0.sorted() }) {
      guard let image = files[pictures[number].name] else { continue }
      let target = folder.appending(path: "\(pictures[number].className)/\(number)-\(image.lastPathComponent)")
      try target.deletingLastPathComponent().makeDirectory()
      try DurableFile.write(try Data(contentsOf: image), to: target.path)
    }
    let retrained = try original.write(
      suffix: "retrained", command: "heatsweep counterexamples \(study.study.shellWord)",
      heading: ["The counterexamples are in \(folder.relativePath)."],
      arms: [(name: "baseline", mitigation: "none"), (name: "retrained", mitigation: "last_layer_retraining")],
      data: .counterexamples(folder: folder.path),
      comparison: StudyDocument.retrainingComparison)
    print("To find out what they change, run: heatsweep run \(retrained.shellWord)")
  }

  /// The test images that at least one model gets wrong.
  private func misclassified(_ records: [TrialRecord], from datasets: DatasetStore) throws -> [Picture] {
    var pictures: [String: Picture] = [:]
    for record in records {
      let images = try ImageSets(ImageSets.Source(of: record.trial), from: datasets).test
      for (image, prediction) in (record.result?.predictions ?? []).enumerated()
      where image < images.count && prediction != images.classIndices[image] && pictures[images.names[image]] == nil {
        pictures[images.names[image]] = Picture(
          label: "\(images.className(of: image)), not \(images.format.classes[prediction])",
          source: try ImageRenderer.imageDataURI(images.bytes(of: image), images.format), name: images.names[image],
          className: images.className(of: image))
      }
    }
    return Array(pictures.values.sorted { ($0.className, $0.name) < ($1.className, $1.name) }.prefix(Self.maxPictures))
  }
}
