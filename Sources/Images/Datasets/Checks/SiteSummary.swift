import DatasetSources
import Documents
import Foundation
import Images
import Randomness

/// The patients of each site, and how well the site alone predicts their class.
package struct SiteSummary: Codable, Sendable, Equatable {
  private static let permutationCount = 999

  package let names: [String]

  /// The number of patients for each site and class. An image without a patient counts as one.
  package let patientCounts: [[Int]]

  /// The mean accuracy over the classes if each site gets the class that is relatively most frequent there, 0 to 1.
  package let accuracy: Double

  /// The fraction of random exchanges of the patients' classes that reach this accuracy.
  package let pValue: Double

  /// Whether the sites are the folds of a cross-validation.
  let areFolds: Bool

  /// Fails if no sample has a site.
  init?(_ samples: [Sample], classCount: Int, areFolds: Bool) {
    guard samples.contains(where: { $0.site != nil }) else { return nil }
    let names = samples.siteNames
    var seen: Set<[AnyHashable]> = []
    let patients = samples.filter { seen.insert([$0.patient, $0.site, $0.classIndex]).inserted }
    let indices = Dictionary(uniqueKeysWithValues: zip(names, names.indices))
    let sites = patients.map { indices[$0.siteName, default: 0] }

    func counts(_ classes: [Int]) -> [[Int]] {
      var counts = [[Int]](repeating: [Int](repeating: 0, count: classCount), count: names.count)
      for (site, classIndex) in zip(sites, classes) {
        counts[site][classIndex] += 1
      }
      return counts
    }

    let classes = patients.map(\.classIndex)
    let accuracy = Self.accuracy(counts(classes))
    var random = RandomGenerator(seed: 1)
    let reachedCount = (0..<Self.permutationCount).count { _ in
      Self.accuracy(counts(random.permutation(of: classes.count).map { classes[$0] })) >= accuracy - 1e-9
    }
    self.names = names
    self.accuracy = accuracy
    self.areFolds = areFolds
    patientCounts = counts(classes)
    pValue = Double(reachedCount + 1) / Double(Self.permutationCount + 1)
  }

  private static func accuracy(_ counts: [[Int]]) -> Double {
    let totals = counts[0].indices.map { classIndex in max(counts.reduce(0) { $0 + $1[classIndex] }, 1) }
    let best = counts.map { zip($0, totals).map { Double($0) / Double($1) }.max() ?? 0 }
    return best.reduce(0, +) / Double(totals.count)
  }

  package var revealsClass: Bool { pValue <= 0.01 }

  var finding: String {
    let chance = 100 / Double(patientCounts[0].count)
    let figures = String(
      format: "it alone predicts it in %.0f %% of the patients (chance: %.0f %%; p = %.3f).", 100 * accuracy, chance,
      pValue)
    return (revealsClass ? "The site reveals the class: " : "The site is not shown to reveal the class: ") + figures
  }

  func text(classes: [String]) -> String {
    let rows = zip(names, patientCounts).prefix(Folds.maxCount).map { [$0] + $1.map(String.init) }
    let table = classes.count <= 20 ? TextTable([["Patients per site"] + classes] + rows).lines : []
    return (table + [finding]).joined(separator: "\n")
  }
}

extension Sample {
  var siteName: String { site ?? "unknown" }
}

extension [Sample] {
  /// The names of the sites, sorted.
  var siteNames: [String] { ClassName.sorted(Set(map(\.siteName))) }
}

extension DatasetChecks {
  func checkSites() {
    guard let sites = summary.sites else { return }
    if sites.revealsClass {
      let advice =
        sites.areFolds ? "" : " To test each site by models that have not seen it, set `split: {folds: site}`."
      warn(
        isSerious: true, "\(sites.finding) Models can learn the site instead.\(advice)",
        testSetBias: sites.areFolds ? nil : "the site alone reveals the class")
    }
    guard sites.areFolds, let site = sites.patientCounts.firstIndex(where: { $0.contains(0) }),
      let missing = sites.patientCounts[site].firstIndex(of: 0)
    else { return }
    warn(
      isSerious: true,
      """
      The site \(sites.names[site]) has no images of \(summary.classes[missing]): its results say nothing about that \
      class.
      """
    )
  }
}
