import TestKit
import Testing

/// Properties of any described dataset, with each source of patients, for random splits and for folds.
@Suite struct RandomDatasetTests {
  private static let seeds = UInt64(0)..<(isThorough ? 60 : 4)

  /// A random split permutes the patients in the order in which they are listed: that of the rows if a table lists the
  /// files, and otherwise that of the paths. Names that sort differently therefore act like another seed.
  @Test(arguments: RandomDataset.PatientSource.allCases, seeds)
  func `stated patient is never in two splits, and names change nothing but the order of the files`(
    source: RandomDataset.PatientSource, seed: UInt64
  ) throws {
    let dataset = RandomDataset(seed: seed, source: source)
    let variants = try [true, true, false].enumerated().map { variant, keepsOrder in
      try dataset.outcomes(named: .init(seed: 3 * seed + UInt64(variant), keepsOrder: keepsOrder))
    }
    for outcomes in variants {
      for (number, image) in dataset.images.enumerated() {
        let outcome = try #require(outcomes[number])
        let relatives = dataset.images.indices.filter { dataset.images[$0].patient == image.patient }
        let hasOwnMask = outcome.mask == RandomDataset.mask(of: number)
        #expect(outcome.label == image.label && outcome.relatives == relatives && hasOwnMask)
        #expect(!outcome.splits.isEmpty && relatives.allSatisfy { outcomes[$0]?.splits == outcome.splits })
      }
    }
    let splits = variants.map { outcomes in outcomes.map { $0?.splits } }
    #expect(splits[1] == splits[0])
    if source == .column { #expect(splits[2] == splits[0]) }
  }
}
