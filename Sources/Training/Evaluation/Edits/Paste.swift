import Attribution
import Files
import Images
import Randomness
import Statistics

extension Edit {
  /// Pastes a concept into test images of the classes that it does not point to. The control pastes the same place
  /// of an image without the concept, and so has the same seams.
  package static let paste = Edit(name: "pasted", quantities: [.pasted, .pasteControl], cues: \.ofConcepts) {
    context in
    guard let step = context.step, let concepts = step.concepts, let concept = concepts.all.first else {
      return EditResult()
    }
    // Without training images, the test images lend their own concepts.
    let lenders = context.donors?.training.images ?? context.images
    let all = Paste.all(of: concept, among: concepts, from: lenders, stage: step.stage, in: context)
    guard !all.isEmpty else { return EditResult() }
    context.willEvaluate("test images with pasted concepts")
    let interventions = RegionInterventions(context.classifier, images: context.images, donors: lenders)
    let decisions = try interventions.decisions(on: all.flatMap { [$0.image, $0.image] }) { position in
      let paste = all[position / 2]
      let source = position.isMultiple(of: 2) ? paste.donor : paste.control
      return [.paste(paste.ownRegion, from: paste.control), .paste(paste.region, from: source)]
    }
    let (pasted, controls) = (all.indices.map { decisions[2 * $0] }, all.indices.map { decisions[2 * $0 + 1] })
    return EditResult(versions: [
      step.name: EditedPredictions(pasted, images: all.map(\.image)),
      step.control: EditedPredictions(controls, images: all.map(\.image)),
    ])
  }
}

extension FoundCues {
  fileprivate var ofConcepts: [Cue] {
    guard let record = concepts else { return [] }
    return zip(record.concepts.all, record.profiles).map { concept, profile in
      var cue = Cue(name: concept.name, kind: .concept, canBeIgnored: true)
      let means = [true, false].compactMap { isOwn in
        profile.frequencies.enumerated().filter { concept.classes.contains($0.offset) == isOwn }.map(\.element).mean
      }
      guard means.count == 2 else { return cue }
      let own = record.concepts.selecting([concept.number])
      let values = record.folds.map { own.presence(at: $0.positions).map { $0.map { $0 == 0 ? 0 : 1.0 } ?? .nan } }
      cue.measures = [
        Cue.Measure(classes: concept.classes, difference: means[0] - means[1], midpoint: 0.5, values: values)
      ]
      let step = Edit.Step(
        edit: "pasted", name: "pasted \(concept.number)", control: "paste_control \(concept.number)",
        classes: concept.classes, concepts: own)
      cue.change = Cue.Change(
        steps: [step], action: "pasting concept \(concept.number) into images of another class",
        scale: means[0] - means[1]
      )
      return cue
    }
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
  static func all(
    of concept: Concept, among own: Concepts, from lenders: ImageDataset, stage: Edit.Stage, in context: EditContext
  )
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
    let budget = context.cueSampleSize
    let recipients = [false, true].flatMap { shuffled(context.images, having: $0) { !concept.classes.contains($0) } }
      .uniqued { patients[$0] }.prefix(budget)
    let donors = shuffled(lenders, having: true, where: concept.classes.contains).prefix(recipients.count)
    let controls = shuffled(lenders, having: false) { _ in true }
    guard !donors.isEmpty, !controls.isEmpty else { return [] }
    let marked = own.marking(lenders.subset(donors))
    let receiving = own.marking(context.images.subset(recipients))
    return stage.positions(among: recipients.count, budget: budget).map { index in
      Paste(
        image: recipients[index], donor: donors[index % donors.count], control: controls[index % controls.count],
        region: marked.irrelevantPixels(of: index % donors.count), ownRegion: receiving.irrelevantPixels(of: index))
    }
  }
}

/// The metrics of what the user has named in `ignore`.
extension Quantity {
  package static let misleading = ofIgnored(
    "misleading", title: "Misleading accuracy",
    "on the unedited test images in which a cue of `ignore` points to a wrong class")

  package static let agreeing = ofIgnored(
    "agreeing", title: "Agreeing accuracy", "on the other test images of the same classes")

  package static let pasted = ofIgnored(
    "pasted", title: "Pasted accuracy",
    "on a sample of the test images of other classes, into which the concepts of `ignore` are pasted")

  package static let pasteControl = ofIgnored(
    "paste_control", title: "Paste control accuracy",
    "on that sample, with the same places of images without the concepts")

  private static func ofIgnored(_ version: String, title: String, _ images: String) -> Quantity {
    Quantity(
      "\(version)_accuracy", title: title, definition: "the mean accuracy over the classes \(images)",
      requirement: .concepts, version: version, score: \.meanClassAccuracy)
  }
}
