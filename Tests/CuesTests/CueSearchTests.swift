import Cues
import Images
import Testing

@Suite struct CueSearchTests {
  private static func search(_ planted: PlantedCue, seed: UInt64 = 1) throws -> [Cue] {
    try CueSearch(planted.sets, planted.models, planted.groups, seed: seed).run()
  }

  /// The mean intersection over union of a cue and the planted artefact, in the test images that have it.
  private static func overlap(_ cue: Cue, _ planted: PlantedCue) -> Double {
    let test = planted.sets.test
    let overlaps = (0..<test.count).filter { test.hasRegion(.marker, image: $0) }.map { image -> Double in
      let region = planted.groups.pixels(of: cue.group, image: planted.sets.position(.test, image), test.format)
      let pairs = zip(region, test.mask(of: .marker, image: image))
      return Double(pairs.count { $0 && $1 }) / Double(pairs.count { $0 || $1 })
    }
    return overlaps.reduce(0, +) / Double(overlaps.count)
  }

  @Test func `artefact at one position is found`() throws {
    let planted = try PlantedCue(moves: false)
    let cue = try #require(try Self.search(planted).first)
    #expect(Self.overlap(cue, planted) >= 0.6)
    // The other class has the opposite color in the corner, and nothing else has an effect.
    #expect(cue.effect.mostAffectedClass?.exchanged.value == 1 && cue.effect.elsewhere.overall.value == 0)
    #expect(cue.number == 1 && !cue.isIrrelevant)
  }

  @Test func `artefact that moves is found in each image`() throws {
    let planted = try PlantedCue(moves: true)
    let cue = try #require(try Self.search(planted).first)
    #expect(Self.overlap(cue, planted) >= 0.4)
    // Only class b has the square, and follows it.
    #expect(cue.effect.frequencies[0] < 0.1 && cue.effect.frequencies[1] > 0.9, "\(cue.effect.frequencies)")
    #expect(try #require(cue.effect.exchanged.byClass[1]).value > 0.9)
    #expect(try #require(cue.effect.removed.byClass[1]).value > 0.9)
    #expect(try #require(cue.effect.added?.byClass[0]).value > 0.9)
    #expect(cue.effect.elsewhere.overall.value < 0.05)
  }

  @Test func `model that depends on nothing has no cues`() throws {
    let planted = try PlantedCue(moves: true)

    // Without white squares, all images are of class `a` to the model.
    func plain(_ images: ImageDataset) -> ImageDataset {
      images.subset((0..<images.count).map { $0 / 2 * 2 })
    }

    let sets = ImageSets(
      training: plain(planted.sets.training), validation: plain(planted.sets.validation), test: plain(planted.sets.test)
    )
    let search = try CueSearch(sets, planted.models, planted.groups, seed: 1)
    #expect(try search.run() == [])
  }

  @Test func `search is reproducible`() throws {
    let planted = try PlantedCue(moves: true)
    #expect(try Self.search(planted, seed: 5) == Self.search(planted, seed: 5))
  }
}
