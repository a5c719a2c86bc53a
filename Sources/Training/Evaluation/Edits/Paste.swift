import Attribution
import Files
import Images
import Randomness
import Statistics

extension Edit {
  /// Pastes a concept into test images of the classes that it does not point to. The control pastes the same place
  /// of an image without the concept, and so has the same seams.
  package static let paste = Edit(quantities: [.pasted(), .pasteControl()], isStaged: true) { context in
    guard let concepts = context.concepts, let concept = concepts.all.first else { return EditResult() }
    // Without training images, the test images lend their own concepts.
    let lenders = context.donors?.training.images ?? context.images
    let all = Paste.all(of: concept, among: concepts, from: lenders, in: context)
    guard !all.isEmpty else { return EditResult() }
    context.willEvaluate("test images with pasted concepts")
    let interventions = RegionInterventions(context.classifier, images: context.images, donors: lenders)
    let classes = try interventions.decisions(on: all.flatMap { [$0.image, $0.image] }) { position in
      let paste = all[position / 2]
      let source = position.isMultiple(of: 2) ? paste.donor : paste.control
      return [.paste(paste.ownRegion, from: paste.control), .paste(paste.region, from: source)]
    }.map(\.classIndex)
    var result = EditResult()
    result.add(.pasted(concept.number), images: all.map(\.image), classes: all.indices.map { classes[2 * $0] })
    result.add(
      .pasteControl(concept.number), images: all.map(\.image), classes: all.indices.map { classes[2 * $0 + 1] })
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
  static func all(of concept: Concept, among own: Concepts, from lenders: ImageDataset, in context: EditContext)
    -> [Paste]
  {
    var random = RandomGenerator(seed: RandomGenerator.derive(context.seed, "paste", "\(concept.number)"))
    func shuffled(_ images: ImageDataset, having has: Bool, where isSuitable: (_ classIndex: Int) -> Bool) -> [Int] {
      let presence = own.presence(at: images.positions)
      let patients = images.patients
      return random.permutation(of: images.count)
        .filter { presence[$0] == (has ? concept.bit : 0) && isSuitable(images.classIndices[$0]) }
        .uniqued { patients[$0] }
    }
    let patients = context.images.patients
    let budget = max(context.sampleSize / Concept.numbers.count, 2)
    let recipients = [false, true].flatMap { shuffled(context.images, having: $0) { !concept.classes.contains($0) } }
      .uniqued { patients[$0] }.prefix(budget)
    let donors = shuffled(lenders, having: true, where: concept.classes.contains).prefix(recipients.count)
    let controls = shuffled(lenders, having: false) { _ in true }
    guard !donors.isEmpty, !controls.isEmpty else { return [] }
    let marked = own.marking(lenders.subset(donors))
    let receiving = own.marking(context.images.subset(recipients))
    return context.stage.positions(among: recipients.count, budget: budget).map { index in
      Paste(
        image: recipients[index], donor: donors[index % donors.count], control: controls[index % controls.count],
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
