import DatasetSources
import Documents
import Foundation
import Images
import Mitigations
import Processes
import Studies
import TestKit
import Testing

/// Holds random studies against the guarantees of the manual.
///
/// `RANDOM_STUDY_SEEDS=7 scripts/test --filter RandomStudyTests` repeats one, and `100-199` runs a range. The files of
/// a study that fails are kept in `.build/`.
@Suite struct RandomStudyTests {
  static let chosenSeeds = ProcessInfo.processInfo.environment["RANDOM_STUDY_SEEDS"].map { text in
    let bounds = text.split(separator: "-").compactMap { Int($0) }
    return Array((bounds.min() ?? 0)...(bounds.max() ?? 0))
  }

  private static let thoroughSeeds = Array(0..<500)

  /// The first seeds that have each of the features whose combinations have failed before, or take other paths.
  private static var sampleSeeds: [Int] {
    let texts = [
      "sampler: bayesian", "{choice: ", "pruner: asha", "folds: ", "trainable_layers: head", "{patient}",
      "final_trials", "group_dro", "labels: all",
    ]
    var features: [(RandomStudyFile) -> Bool] = texts.map { text in { $0.text.contains(text) } }
    features += ["keep", "ema_decay"].map { field in { $0.hasLargeCheckpoints(with: field) } }
    features += [{ $0.dataset?.sliceCount != nil }, { $0.dataset?.classCount ?? 0 > 4 }, { $0.dataset == nil }]
    features.append { file in
      file.text.contains("labels: all") && !file.text.contains(/trainable_layers|mitigation|oversample/)
    }
    let files = thoroughSeeds.lazy.map { RandomStudyFile(seed: RandomStudyRun.fileSeed(of: $0, attempt: 0)) }
    // A study with hundreds of classes takes longer than the rest of the sample together.
    return features.compactMap { feature in files.firstIndex { feature($0) && $0.dataset?.classCount ?? 0 < 100 } }
      .uniqued()
  }

  @Test func `studies that check accepts keep the guarantees`() async {
    let seeds = Self.chosenSeeds ?? (isThorough ? Self.thoroughSeeds : Self.sampleSeeds)
    let files = await withTaskGroup(of: RandomStudyFile?.self) { group in
      var files: [RandomStudyFile] = []
      for (index, seed) in seeds.enumerated() {
        if index >= AvailableCores.count, let file = await group.next() ?? nil { files.append(file) }
        group.addTask { check(seed: seed) }
      }
      for await case let file? in group {
        files.append(file)
      }
      return files
    }
    // A value that `check` always refuses would test nothing.
    if seeds == Self.thoroughSeeds { #expect(undrawnNames(in: files) == []) }
  }

  @Test func `every field and every mitigation is drawn`() {
    #expect(undrawnNames(in: Self.thoroughSeeds.map { RandomStudyFile(seed: UInt64($0)) }) == [])
  }

  /// Returns the file that was checked; `nil` if there is none.
  private func check(seed: Int) -> RandomStudyFile? {
    var run: RandomStudyRun?
    let start = ContinuousClock.now
    do {
      run = try RandomStudyRun(seed: seed)
      try run?.checkGuarantees()
      print("seed \(seed) holds (\((ContinuousClock.now - start).components.seconds) s): \(run?.file.arms ?? [])")
    } catch {
      let folder = ProgramRun.program.deletingLastPathComponent().appending(path: "random-study-\(seed)")
      try? run?.copyFiles(to: folder)
      Issue.record("RANDOM_STUDY_SEEDS=\(seed): \(error)\n\(folder.path)/study.yaml:\n\(run?.file.text ?? "")")
    }
    for refusal in run?.refusals ?? [] {
      print("seed \(seed) was drawn again: \(refusal)")
    }
    return run?.file
  }

  /// Returns the fields and mitigations of the reference that none of the files has.
  private func undrawnNames(in files: [RandomStudyFile]) -> [String] {
    func missing(_ fields: [FieldDefinition], in mappings: [YAMLFields], besides others: [String] = []) -> [String] {
      Set(fields.map(\.name)).subtracting(mappings.flatMap(\.names) + others).sorted()
    }

    let mitigations = files.flatMap(\.mitigations)
    let lists = [
      missing(Study.fields, in: files.map(\.study), besides: ["experiments"]),
      missing(Experiment.sourceFields + Experiment.fields, in: files.map(\.experiment), besides: ["arms"]),
      // A transformer is too slow for random studies; see `FineTuningSettingTests`.
      missing(Arm.fields, in: files.flatMap { $0.arms + [$0.study] }, besides: ["global_pool"]),
      missing(MitigationSettings.fields, in: mitigations),
      missing(Augmentation.fields, in: files.flatMap(\.augmentations)),
      // These only change how a table is read; `SavedTableTests` draws such tables.
      missing(
        DatasetSettingsParser.fields, in: files.compactMap(\.dataset?.data),
        besides: ["encoding", "mask_sheet", "sheet"]),
      Set(MitigationKind.allCases.map(\.name)).subtracting(mitigations.compactMap { $0["type"] }).sorted(),
    ]
    return lists.flatMap(\.self)
  }
}
