import Attribution
import Documents
import Evaluation
import Files
import Mitigations
import Networks
import Registry
import Studies

/// The extensions that a program adds to heatsweep. Study files use each extension by its name, like a built-in one.
///
/// A name has up to 40 lowercase letters, digits and single underscores, starts with a letter, and differs from all
/// others of its kind. Losses and mitigations are one kind. A reference has the form `Doe, J., Roe, R. (2026). Title.
/// Journal.`, and is listed in the report's references.
public struct Extensions: Sendable {
  private let mitigations: [MitigationKind]
  private let quantities: [Quantity]
  private let architectures: [Networks.Architecture]

  /// Creates the extensions to pass to `Heatsweep.main`, which checks them.
  public init(
    losses: [Loss] = [], mitigations: [ImageMitigation] = [], metrics: [HeatmapMetric] = [],
    architectures: [Architecture] = []
  ) {
    self.mitigations = losses.map(\.kind) + mitigations.map(\.kind)
    quantities = metrics.map(\.quantity)
    self.architectures = architectures.map(\.base)
  }

  /// Adds the extensions to heatsweep's tables.
  /// - Throws: `HeatsweepError` for an invalid name or reference, and if the tables are in use.
  func register() throws {
    guard MitigationKind.registry.register(mitigations), Quantity.registry.register(quantities),
      Networks.Architecture.registry.register(architectures)
    else { throw HeatsweepError("heatsweep was used before `Heatsweep.main`; call that first") }

    let mitigationNames = MitigationKind.allCases.map(\.name)
    for kind in mitigations {
      try Self.check(
        "loss or mitigation", name: kind.name, reference: kind.reference,
        among: mitigationNames + ["none", "recommended"])
    }
    // Stored results and `results.csv` have counts beside the metrics.
    let quantityNames = Quantity.all.map(\.rawValue) + ["empty", "empty_count", "image_count"]
    for quantity in quantities {
      try Self.check("metric", name: quantity.rawValue, reference: quantity.reference, among: quantityNames)
    }
    let architectureNames = Networks.Architecture.all.map(\.name) + Array(StudyDraft.modelAliases.keys)
    for architecture in architectures {
      try Self.check(
        "architecture", name: architecture.name, reference: architecture.reference, among: architectureNames)
    }
  }

  /// - Parameter names: all of the same kind, including the one that is checked.
  private static func check(_ kind: String, name: String, reference: String?, among names: [String]) throws {
    let subject = "\(kind) \(DocumentField.quoted(name))"
    guard name.utf8.count <= 40, name.wholeMatch(of: /[a-z][a-z0-9]*(?:_[a-z0-9]+)*/) != nil else {
      throw HeatsweepError("\(subject): expected a name of up to 40 lowercase letters, digits and `_`, such as `my_v2`")
    }
    guard names.count(where: { $0 == name }) == 1 else {
      throw HeatsweepError("\(subject): the name is taken; choose another one")
    }
    if let reference, reference.prefixMatch(of: /[^(]+ \(\d{4}\)/) == nil {
      throw HeatsweepError("\(subject): expected a reference such as `Doe, J., Roe, R. (2026). Title. Journal.`")
    }
  }
}
