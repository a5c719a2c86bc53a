import Evaluation
import Statistics
import TrialResults

/// Measures the `Reliance` of some models of one arm on cues.
struct CueTester {
  private let folds: [[ModelTest]]
  private let validationAccuracy: Estimate?
  private let classCount: Int
  private let testCount: Int

  /// Whether the logits of the test images are known, and those of the images that give the gap.
  private let hasLogits: Bool

  /// The responses to the test images, by whether they are logits. Earlier versions have stored only the decisions on
  /// edited images, which need a gap of the same kind.
  private let unedited: [Bool: Responses]

  /// The responses to the validation images; `nil` in a cross-validation.
  private let validation: Responses?

  init(_ cues: [Cue], folds: [[ModelTest]], validationAccuracy: Estimate?, labelCount: Int) {
    let models = folds.joined()
    let validated = models.compactMap(\.result.validation?.outcomes)
    self.folds = folds
    self.validationAccuracy = validationAccuracy
    classCount = models.first?.outcomes.classCount ?? 2
    testCount = labelCount * cues.reduce(0) { $0 + ($1.measures.isEmpty ? 0 : 1) + ($1.change == nil ? 0 : 1) }
    // Without the logits of validation images, those of the test images give the gap only if they are alike.
    let accuracy = models.compactMap(\.outcomes.balancedAccuracy?.value).mean ?? 0
    let areAlike = validationAccuracy?.value ?? 0 < accuracy + Drop.tolerance
    hasLogits = models.allSatisfy(\.outcomes.hasLogits) && (areAlike || validated.count == models.count)
    let kinds = hasLogits ? [true, false] : [false]
    unedited = Dictionary(
      uniqueKeysWithValues: kinds.map { ($0, Responses(folds.map { $0.map(\.outcomes) }, usesLogits: $0)) })
    validation = validated.isEmpty ? nil : Responses([validated], usesLogits: true)
  }

  /// Returns the gap of the test images or of the validation images, whichever is more surely large. A shortcut can
  /// mislead in all of the former, and the latter can be few.
  private func gap(of classes: [Int], usesLogits: Bool) -> Slope? {
    // If errors are spread evenly, the gap of the decisions follows from the accuracy.
    let count = Double(classCount)
    let factor = count / (count - 1) * (1 / Double(classes.count) + 1 / (count - Double(classes.count)))
    let ofDecisions = validationAccuracy.flatMap { accuracy in
      accuracy.interval.map {
        Slope(factor * (accuracy.value - 1 / count), halfWidth: factor * (accuracy.value - $0.lower))
      }
    }
    let gaps = [unedited[usesLogits]?.gap(of: classes), usesLogits ? validation?.gap(of: classes) : ofDecisions]
    return gaps.compactMap(\.self).max { $0.lowerBound < $1.lowerBound }
  }

  /// Returns the largest of some tests that shows reliance, or else the clearest one, preferably a large one.
  private func test(
    _ evidence: Reliance.Test.Evidence, _ sides: [(classes: [Int], scale: Double, slope: Slope?)], usesLogits: Bool,
    accuracies: (_ side: Int) -> (Double?, Double?)
  ) -> Reliance.Test? {
    let clearest = sides.indices.sorted { sides[$0].slope?.t ?? -.infinity > sides[$1].slope?.t ?? -.infinity }.prefix(
      4)
    let tests = clearest.compactMap { index -> Reliance.Test? in
      guard let slope = sides[index].slope, let gap = gap(of: sides[index].classes, usesLogits: usesLogits),
        let fraction = slope.times(sides[index].scale, over: gap)
      else { return nil }
      let (before, after) = accuracies(index)
      return Reliance.Test(
        evidence: evidence, fraction: fraction, p: min(slope.p * Double(testCount * sides.count), 1),
        accuracy: Drop(from: before.map { Estimate(value: $0) }, to: after.map { Estimate(value: $0) }),
        reach: slope.predictedUpperBound * sides[index].scale / gap.value)
    }
    return tests.filter(\.isFollowed).max { $0.fraction.value < $1.fraction.value } ?? tests.first(where: \.isLarge)
      ?? tests.first
  }

  /// Returns the value of each row; NaN if it is unknown.
  private func values(of measure: Cue.Measure, for responses: Responses) -> [Double] {
    zip(responses.folds, responses.images).map { fold, image in
      fold < measure.values.count && image < measure.values[fold].count ? measure.values[fold][image] : .nan
    }
  }

  func isReversed(_ cue: Cue) -> Bool {
    guard let responses = unedited[hasLogits], let measure = cue.measures.first else { return false }
    let known = zip(values(of: measure, for: responses), responses.classes).filter { !$0.0.isNaN }
    let means = [true, false].compactMap { isOwn in
      known.filter { measure.classes.contains($0.1) == isOwn }.map(\.0).mean
    }
    return means.count == 2 && means[1] - means[0] > measure.difference / 4
  }

  func real(_ cue: Cue) -> Reliance.Test? {
    guard let responses = unedited[hasLogits] else { return nil }
    let values = cue.measures.map { self.values(of: $0, for: responses) }
    let sides = zip(cue.measures, values).map { ($0.classes, $0.difference, responses.slope(of: $0.classes, on: $1)) }
    return test(.association, sides, usesLogits: hasLogits) { side in
      let both = responses.accuracies(by: zip(values[side], responses.classes).map(cue.measures[side].agrees))
      return (both?.agreeing, both?.misleading)
    }
  }

  func edited(_ cue: Cue) -> Reliance.Test? {
    guard let change = cue.change else { return nil }
    let outcomes = change.steps.map { step in
      [step.control, step.name].map { name in folds.map { $0.compactMap { $0.outcomes(ofVersion: name) } } }
    }
    let usesLogits = hasLogits && outcomes.joined().joined().joined().allSatisfy(\.hasLogits)
    let pairs = outcomes.map { both in both.map { Responses($0, usesLogits: usesLogits) } }
    let known = change.steps[0].classes
    let sides = (known.isEmpty ? Set(pairs[0][0].classes).sorted().map { [$0] } : [known]).map { side in
      let shifts = pairs.map { $0[0].shift(of: side, to: $0[1]) }
      let weakest = shifts.indices.min { shifts[$0]?.value ?? -.infinity < shifts[$1]?.value ?? -.infinity } ?? 0
      let slope = shifts.compactMap(\.self).reduce(shifts[weakest]) { $0?.confirmed(by: $1) }
      return (classes: side, pair: pairs[weakest], slope: slope)
    }
    return test(.edit, sides.map { ($0.classes, change.scale, $0.slope) }, usesLogits: usesLogits) { index in
      let (side, pair, _) = sides[index]
      return (pair[0].accuracy(besides: side), pair[1].accuracy(besides: side))
    }
  }
}
