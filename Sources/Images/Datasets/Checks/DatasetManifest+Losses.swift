import DatasetSources
import Documents
import PixelProcessing

/// Counts the images that are left out or have contradictory labels, and warns if they are many.
extension DatasetManifest {
  /// Adds notes about images with contradictory or unknown labels, and a warning if many images are affected.
  /// - Parameters:
  ///   - images: the images that were read.
  ///   - originals: see `RelatedImages.originals`.
  ///   - classes: the class names, or `[""]` for a multi-label dataset.
  ///   - areSelected: whether the study file lists the classes. If so, images lost from unlisted classes do not matter.
  mutating func accountForLosses(in images: StoredImages, originals: [Int?], classes: [String], areSelected: Bool) {
    let findings = findings
    let samples = images.samples
    func names(_ sample: Sample) -> [String] {
      findings.isEmpty ? [classes[sample.classIndex]] : sample.labels.present.filter(findings.contains)
    }
    let copies = zip(samples, originals).compactMap { sample, original in original.map { (sample, samples[$0]) } }
      .filter { names($0) != names($1) && !$0.isNeighbor(of: $1) }
    if let (copy, original) = copies.first {
      let examples = [copy, original].map {
        "\($0.name) (\(names($0).isEmpty ? "no label" : names($0).joined(separator: ", ")))"
      }
      // Different images can look alike too, as the two breasts of a patient do.
      let subject = copies.count == 1 ? "1 image looks" : "\(copies.count) images look"
      let message = DatasetMessage("\(subject) like a copy of an image in another class", suchAs: examples.list("and"))
      let affected = copies.map { (names($0) + names($1)).uniqued() }
      notes.append(ManifestNote(message, kind: .omission, affectedImages: affected))
    }
    // A class may have lost all of its images.
    let lost = notes.flatMap(\.affectedImages).joined().filter { !ClassName.isMissing($0) }
    warnOfLosses(
      among: images, classes: !findings.isEmpty ? findings : areSelected ? classes : (classes + lost).uniqued())
    noteUnknownLabels(of: findings)
  }

  /// Gives the labels that are negative, although their image has a mask of them, the value of disputed labels.
  mutating func settleMaskedNegatives(in images: inout StoredImages, by policy: LabelPolicy) {
    let findings = findings
    var settled: [String: ImageLabels] = [:]
    for (index, sample) in images.samples.enumerated() {
      let marked = findings.filter { sample.masksByLabel[$0]?.position != nil && sample.labels[$0] == .negative }
      guard !marked.isEmpty else { continue }
      images.samples[index].labels = policy.settling(marked, in: sample.labels)
      settled[sample.fileName] = images.samples[index].labels
    }
    entries.set(\.labels, byName: settled)
    images.entries.set(\.labels, byName: settled)
    notes += policy.doubt("Images that have a mask of a label, but are negative", files: settled.keys.sorted())
  }

  private mutating func warnOfLosses(among images: StoredImages, classes: [String]) {
    let classesByName = Dictionary(entries.map { ($0.name, $0.classes) }) { first, _ in first }
    let unusable = ManifestNote(
      images.unusableFiles.summary ?? "", affectedImages: images.unusable.map { classesByName[$0.name] ?? [] })
    let causes = (notes + [unusable]).sorted { $0.affectedImages.count > $1.affectedImages.count }
    let affected = causes.flatMap(\.affectedImages)
    let affectedCounts = Dictionary(affected.joined().map { ($0, 1.0) }, uniquingKeysWith: +)
    let usedCounts = Dictionary(images.entries.flatMap(\.classes).map { ($0, 1.0) }, uniquingKeysWith: +)
    let ofAll = Double(affected.count) / Double(affected.count + images.entries.count)
    let ofClasses = classes.compactMap { name in
      affectedCounts[name].map { (name: name, fraction: $0 / ($0 + usedCounts[name, default: 0])) }
    }
    // The warning names a class only if that class has lost a clearly larger fraction of its images than the dataset as
    // a whole.
    let worst = ofClasses.filter { $0.fraction > 1.2 * ofAll }.max { $0.fraction < $1.fraction }
    guard max(ofAll, ofClasses.map(\.fraction).max() ?? 0) > ManifestNote.maxAffectedFraction else { return }
    let cause = causes.first { note in note.affectedImages.contains { $0.contains(worst?.name ?? "") } } ?? causes[0]
    let portion =
      "\(Int((100 * (worst?.fraction ?? ofAll)).rounded())) % of the images"
      + (worst.map { " of \(quoted($0.name))" } ?? "")
    var note = ManifestNote("\(portion) are left out or have contradictory labels. " + cause.message, kind: .warning)
    note.repeatedText = cause.text
    notes.append(note)
  }

  mutating func noteUnknownLabels(of findings: [String]) {
    let counts = findings.map { label in
      (label: label, unknown: entries.count { $0.labels[label].classIndex == nil })
    }.filter { $0.unknown > 0 }.sorted { $0.unknown > $1.unknown }
    guard let most = counts.first?.unknown else { return }
    let list = counts.map { "\($0.unknown) for \(quoted($0.label))" }.shortList(maxCount: 4)
    let isMany = Double(most) > ManifestNote.maxAffectedFraction * Double(entries.count)
    notes.append(
      ManifestNote(
        "Images whose label is uncertain or missing are left out of validation and testing: \(list).",
        kind: isMany ? .warning : .omission))
  }
}
