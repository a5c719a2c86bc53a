import Documents

/// Limits that reduce a study to the first trials of each arm and the first images of each split. `nil` means no limit.
package struct StudySubset: Codable, Sendable, Equatable, CustomStringConvertible {
  /// The comment before the field that options append to a study file.
  static let comment = "A subset of the study."

  /// Returns whether `--trials` or `--images` has appended the field to the text of a study file.
  package static func isFromOptions(in text: String) -> Bool { text.contains("\n# \(comment)") }

  package var trialsPerArm: Int?
  package var imagesPerSplit: Int?

  /// The experiments before the limits were applied.
  package var fullExperiments: [Experiment]

  package init(trialsPerArm: Int?, imagesPerSplit: Int?, fullExperiments: [Experiment]) {
    self.trialsPerArm = trialsPerArm
    self.imagesPerSplit = imagesPerSplit
    self.fullExperiments = fullExperiments
  }

  fileprivate static let fieldNames = ["trials_per_arm", "images_per_split"]

  static func limits(in field: DocumentField) throws -> (trials: Int?, images: Int?) {
    let fields = try field.fields(known: fieldNames)
    let trials = try fields["trials_per_arm"]?.integer(in: 1...Study.maxTrials)
    let images = try fields["images_per_split"]?.integer(in: 1...ImageCounts.maxCount)
    guard trials != nil || images != nil else {
      throw field.error("empty subset; set `trials_per_arm`, `images_per_split` or both")
    }
    return (trials, images)
  }

  /// A phrase such as `the first 2 trials of each arm, at most 400 images per split`.
  package var description: String {
    [
      trialsPerArm.map { $0 == 1 ? "the first trial of each arm" : "the first \($0) trials of each arm" },
      imagesPerSplit.map { "at most \($0) images per split" },
    ].compactMap { $0 }.joined(separator: ", ")
  }
}

extension Study {
  /// The experiments before any `subset` limits were applied.
  package var fullExperiments: [Experiment] { subset?.fullExperiments ?? experiments }

  package var fullTrialCount: Int { fullExperiments.reduce(0) { $0 + $1.trialCount } }

  /// Checks a value of `images_per_split`. Returns the requirement that `count` violates, such as `a multiple of 4`, or
  /// `nil` if `count` is valid.
  fileprivate func unmetRequirement(imagesPerSplit count: Int) -> String? {
    let largestBatchSize = experiments.flatMap(\.alternatives).map(\.batchSize).max() ?? 1
    guard count >= largestBatchSize else { return "at least the largest batch size, \(largestBatchSize)" }
    return experiments.map(\.source.imageCountDivisor).first { !count.isMultiple(of: $0) }.map(ImageCounts.requirement)
  }

  mutating func applySubset(_ field: DocumentField, of file: StudyFile) throws {
    let (trials, images) = try StudySubset.limits(in: field)
    if let images, let requirement = unmetRequirement(imagesPerSplit: images) {
      guard !file.hasSubsetOptions else {
        throw DocumentError(file: file.name, "--images: expected \(requirement), found \(images)")
      }
      throw try field.fields(known: StudySubset.fieldNames).required("images_per_split").error(expected: requirement)
    }
    subset = StudySubset(trialsPerArm: trials, imagesPerSplit: images, fullExperiments: experiments)
    for index in experiments.indices {
      experiments[index].trialsPerArm = min(experiments[index].trialsPerArm, trials ?? .max)
      experiments[index].finalTrials = experiments[index].finalTrials.map { min($0, trials ?? .max) }
      experiments[index].images = experiments[index].images.limited(to: images ?? .max)
    }
  }
}

extension StudyFile {
  /// Returns the file with a `subset` of at most `trials` per arm and `images` per split; unchanged if both are `nil`.
  package func subset(trials: Int?, images: Int?) throws -> StudyFile {
    guard trials != nil || images != nil else { return self }
    guard root.node[entry: "subset"] == nil else {
      throw DocumentError(
        file: name, field: "subset", "cannot be combined with --trials or --images; remove the field or the options")
    }
    let limits = [("trials_per_arm", trials), ("images_per_split", images)].compactMap { name, limit in
      limit.map { (name: name, value: YAMLValue.number($0)) }
    }
    let entries: [YAMLEntry] = [.emptyLine, .comment(StudySubset.comment), .field("subset", .mapping(limits))]
    // Appending text, instead of writing the study again, preserves the user's comments and line numbers.
    let extended = text + entries.yaml
    // Appending a field gives invalid YAML if the file is in flow style (`{...}`), or has a document end marker.
    guard (try? DocumentField(document: extended, file: name, expected: "a study")) != nil else {
      throw DocumentError(
        file: name, "--trials and --images need a file in block style; write each top-level field on its own line")
    }
    var file = try StudyFile(text: extended, name: name, directory: directory)
    file.hasSubsetOptions = true
    return file
  }
}
