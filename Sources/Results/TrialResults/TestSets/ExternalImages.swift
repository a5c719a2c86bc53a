import DatasetSources
import Datasets
import Documents
import Images
import Models
import Studies

/// The prepared images of an external test set, and the list of images that are excluded from its metrics, such as
/// duplicates and images that the models were trained on.
package struct ExternalImages {
  package private(set) var images: ImageDataset
  package let choices: DataChoices

  /// Some patients with their files, for the terminal; see `ImageList.patientExamples`.
  package let patientExamples: [String]

  /// The warnings about images that were left out or are excluded from the metrics, one warning per reason.
  package private(set) var omissions: [DatasetWarning]

  /// The files that were left out as unusable. One of the `omissions` reports their number.
  package let unusableFiles: UnusableFiles

  /// The labels that a multi-label test set has, and their values in each image.
  private let labels: (names: [String], values: [ImageLabels])

  private let fingerprints: [UInt64]
  private var excluded: Set<Int> = []

  /// Reads the images, and excludes those of the experiment.
  /// - Parameter testImages: the experiment's own, which serve if its images are not available.
  /// - Throws: `DatasetError` if there are no images of the experiment's classes; `UnusableFiles` if some files are
  ///   unusable and may not be skipped.
  package init(
    _ dataset: ExternalDataset, for experiment: Experiment, testImages: ImageHashes, datasets: DatasetStore,
    warn: (String) -> Void
  ) throws {
    try self.init(
      dataset, preprocessing: experiment.source.sharedPreprocessing, progress: datasets.report, warn: warn)
    guard let own = experiment.source.customDataset else { return }
    guard let prepared = try? own.load(from: datasets) else {
      omissions.append(
        DatasetWarning("The study’s own images are not available, so that only exact copies are recognized."))
      excludeOwn(Set(testImages.indices(in: images)))
      excludePatients(in: testImages)
      return
    }
    let sets = [prepared.sets.all, prepared.sets.omitted].filter { $0.count > 0 }
    excludeOwn(Set(sets.flatMap { images.copies(of: $0).enumerated().filter { $1 != nil }.map(\.offset) }))
    excludePatients(in: ImageHashes(unionOf: sets.map(ImageHashes.init(of:))))
  }

  /// Reads the images for a model whose study is not available, and so does not compare them with the study's images.
  package init(
    _ dataset: ExternalDataset, preprocessing: Preprocessing, progress: (String) -> Void, warn: (String) -> Void
  ) throws {
    let list = try ImageList(dataset, for: preprocessing, warn: warn)
    if let obstacle = list.obstacle { throw DatasetError(dataset.path, obstacle) }
    let new = try preprocessing.read(list, allowsMismatch: dataset.allowsMismatch, progress: progress)
    let images = new.images
    try new.unusableFiles.check(skipping: dataset.skipsDamagedFiles)
    if let first = new.warnings.first { warn(first) }
    if new.warnings.count > 1 { warn("\(dataset.path): \(new.warnings.count - 1) more images have such problems") }
    for line in new.remarks.filter({ !$0.isMismatch }).lines {
      warn(line)
    }
    self.images = images
    patientExamples = list.patientExamples
    labels = (list.labels, new.labels)
    choices = DataChoices(
      layout: list.layout, patients: dataset.patients.patterns, hasPatients: list.patientCount > 0,
      model: preprocessing)
    unusableFiles = new.unusableFiles
    // The report must mention files that were tested although they do not match the model's preprocessing.
    let mismatches = new.remarks.filter(\.isMismatch).messages.map { "Tested despite a mismatch: " + $0 + "." }
    omissions = (list.omissions + [new.unusableFiles.summary].compactMap(\.self) + mismatches).map {
      DatasetWarning($0, topic: list.absentImages.contains($0) ? .absentImages : nil)
    }
    fingerprints = (0..<images.count).map { images.isBlank($0) ? 0 : images.fingerprint(of: $0) }
    var seen: Set<UInt64> = [0]
    // If a multi-label dataset has a folder per label, an image with several labels appears as several copies. Sorting
    // makes sure that a positive copy is the one that is kept.
    let order = fingerprints.indices.sorted {
      !list.labels.isEmpty && images.classIndices[$0] > images.classIndices[$1]
    }
    let repeated = order.filter { !seen.insert(fingerprints[$0]).inserted && fingerprints[$0] != 0 }
    exclude(repeated, because: "they repeat other images of this test set")
  }

  /// Returns the images with the classes of an experiment. For one label of a multi-label experiment, images whose
  /// value of the label is unknown are excluded, and the result is `nil` if no image has a known value.
  package func labeled(for experiment: Experiment) -> ExternalImages? {
    guard let label = experiment.source.label else {
      return self
    }
    let values = zip(fingerprints, labels.values.map { $0[label] })
    let valuesOfCopies = Dictionary(values.filter { $0.0 != 0 }, uniquingKeysWith: max)
    let classes = values.map { (valuesOfCopies[$0] ?? $1).classIndex }
    guard labels.names.contains(label), classes.contains(where: { $0 != nil }) else { return nil }
    var labeled = self
    labeled.images = images.relabeled(classes.map { $0 ?? 0 }, as: experiment.source.format.classes)
    labeled.excluded.formUnion(classes.indices.filter { classes[$0] == nil })
    return labeled
  }

  /// The indices of the images that are not `excluded`.
  package var includedImages: [Int] { (0..<images.count).filter { !excluded.contains($0) } }

  /// An `ExternalTest.Predictions` that describes these images and has no model's predictions yet.
  package var emptyPredictions: ExternalTest.Predictions {
    var stored = ExternalTest.Predictions(images: TestImages(images), trueClasses: images.classIndices)
    stored.excludedImages = excluded.sorted()
    stored.fingerprints = fingerprints
    return stored
  }

  /// Excludes all images of every patient who has an image among `trainingImages`, the images that the models or their
  /// initial weights were trained on.
  package mutating func exclude(_ trainingImages: ImageHashes) {
    if let text = trainingImages.testWarning { omissions.append(DatasetWarning("\(text)")) }
    let known = Set(trainingImages.indices(in: images))
    exclude(
      Array(images.imagesByPatient.filter { !known.isDisjoint(with: $0) }.joined()),
      because: "the model or its initial weights have learned from them, or from other images of their patients")
    excludePatients(in: trainingImages)
  }

  /// A patient with the same name is excluded even if the class differs, since a diagnosis can change.
  private mutating func excludePatients(in known: ImageHashes) {
    let named = Set(known.indices(ofPatientsIn: images))
    exclude(
      Array(images.imagesByPatient.filter { !named.isDisjoint(with: $0) }.joined()),
      because: """
        patients of the study have the same names or DICOM IDs, and are taken for the same people; if they are not, \
        give them other names, or add --ignore-dicom-patients
        """)
  }

  /// Excludes the patients of some images of the study. Its test images say nothing about other sources either.
  private mutating func excludeOwn(_ own: Set<Int>) {
    exclude(
      Array(images.imagesByPatient.filter { !own.isDisjoint(with: $0) }.joined()),
      because: "the study’s own images include them, their copies, or related images")
  }

  private mutating func exclude(_ indices: [Int], because reason: String) {
    let new = indices.filter { !excluded.contains($0) }.sorted()
    guard !new.isEmpty else { return }
    excluded.formUnion(new)
    let names = new.map { image in
      images.patientNames.isEmpty || images.patientNames[image].isEmpty
        ? images.names[image] : images.patientNames[image]
    }.uniqued()
    let examples = names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    let count = "\(new.count) of \(images.count.counted("image")) do not count: \(reason)."
    omissions.append(DatasetWarning(DatasetMessage("\(count) They are \(examples.safeForLine).", withoutNames: count)))
  }
}
