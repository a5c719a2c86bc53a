import Attribution
import Files
import Images
import Randomness
import Statistics

extension Edit {
  /// Pastes each concept into test images of the classes that it does not point to. The control pastes the same place
  /// of an image without the concept, and so has the same seams.
  package static let paste = Edit(quantities: [.pasted(), .pasteControl()]) { context in
    guard let concepts = context.concepts else { return EditResult() }
    // Without training images, the test images lend their own concepts.
    let lenders = context.donors?.training.images ?? context.images
    let byConcept = concepts.all.map { Paste.all(of: $0, among: concepts, from: lenders, in: context) }
    let all = Array(byConcept.joined())
    context.willEvaluate("test images with pasted concepts")
    let interventions = RegionInterventions(context.classifier, images: context.images, donors: lenders)
    var classes = try interventions.decisions(on: all.flatMap { [$0.image, $0.image] }) { position in
      let paste = all[position / 2]
      let source = position.isMultiple(of: 2) ? paste.donor : paste.control
      return [.paste(paste.ownRegion, from: paste.control), .paste(paste.region, from: source)]
    }.map(\.classIndex)[...]
    var result = EditResult()
    for (concept, pastes) in zip(concepts.all, byConcept) {
      let pairs = pastes.map { _ in (pasted: classes.removeFirst(), control: classes.removeFirst()) }
      result.add(.pasted(concept.number), images: pastes.map(\.image), classes: pairs.map(\.pasted))
      result.add(.pasteControl(concept.number), images: pastes.map(\.image), classes: pairs.map(\.control))
    }
    return result
  }
}

/// A test image, and the images that lend it the pixels of a region.
private struct Paste {
  let image: Int
  let donor: Int
  let control: Int
  let region: [Bool]

  /// Where the test image has the concept already. Both versions get the control's pixels there.
  let ownRegion: [Bool]

  /// Returns those of a concept, for test images of different patients, preferably for those that lack it.
  static func all(of concept: Concept, among concepts: Concepts, from lenders: ImageDataset, in context: EditContext)
    -> [Paste]
  {
    let own = concepts.selecting([concept.number])
    var random = RandomGenerator(seed: RandomGenerator.derive(context.seed, "paste", "\(concept.number)"))
    func shuffled(_ images: ImageDataset, having has: Bool, where isSuitable: (_ classIndex: Int) -> Bool) -> [Int] {
      let presence = own.presence(at: images.positions)
      let patients = images.patients
      return random.permutation(of: images.count)
        .filter { presence[$0] == (has ? concept.bit : 0) && isSuitable(images.classIndices[$0]) }
        .uniqued { patients[$0] }
    }
    let patients = context.images.patients
    let recipients = [false, true].flatMap { shuffled(context.images, having: $0) { !concept.classes.contains($0) } }
      .uniqued { patients[$0] }.prefix(max(context.sampleSize / Concept.numbers.count, 2))
    let donors = shuffled(lenders, having: true, where: concept.classes.contains).prefix(recipients.count)
    let controls = shuffled(lenders, having: false) { _ in true }
    guard !donors.isEmpty, !controls.isEmpty else { return [] }
    let marked = own.marking(lenders.subset(donors))
    let receiving = own.marking(context.images.subset(recipients))
    return recipients.enumerated().map { index, image in
      Paste(
        image: image, donor: donors[index % donors.count], control: controls[index % controls.count],
        region: marked.irrelevantPixels(of: index % donors.count), ownRegion: receiving.irrelevantPixels(of: index))
    }
  }
}

/// The metrics of a concept. Without its number, they are about the concepts that the user has named.
extension Quantity {
  package static func misleading(_ number: Int? = nil) -> Quantity {
    ofConcept(
      number, "misleading", title: "Misleading accuracy",
      "on the unedited test images in which the concepts of `ignore` point to a wrong class")
  }

  package static func agreeing(_ number: Int? = nil) -> Quantity {
    ofConcept(number, "agreeing", title: "Agreeing accuracy", "on the other test images of the same classes")
  }

  package static func pasted(_ number: Int? = nil) -> Quantity {
    ofConcept(
      number, "pasted", title: "Pasted accuracy",
      "on a sample of the test images of other classes, into which the concepts of `ignore` are pasted")
  }

  package static func pasteControl(_ number: Int? = nil) -> Quantity {
    ofConcept(
      number, "paste_control", title: "Paste control accuracy",
      "on that sample, with the same places of images without the concepts")
  }

  private static func ofConcept(_ number: Int?, _ version: String, title: String, _ images: String) -> Quantity {
    let suffix = number.map { " \($0)" } ?? ""
    return Quantity(
      "\(version)_accuracy\(suffix)", title: title, definition: "the mean accuracy over the classes \(images)",
      requirement: .concepts, version: version + suffix, score: \.meanClassAccuracy)
  }
}
