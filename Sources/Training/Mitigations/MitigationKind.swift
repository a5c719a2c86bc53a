import Attribution
import Registry

/// A type of mitigation: everything that study files and reports say about it, and how it is created.
package struct MitigationKind: Sendable, Hashable, CaseIterable {
  /// The types that the program adds.
  package static let registry = Registry<MitigationKind>()

  /// All types, in the order in which they are listed.
  package static let allCases = builtIn + registry.elements

  private static let builtIn: [MitigationKind] =
    namedLosses.map(MitigationKind.init) + [
      .camVariance, .regionEnsemble, .regionPooling, .secondPass, .backgroundExchange, .lastLayerRetraining,
      .groupAdjustment,
    ]

  /// The name of the mitigation in study files, such as `right_reasons`.
  package let name: String

  /// The title of the mitigation in reports, such as `right-reasons loss`.
  package let title: String

  /// The method in words, for a methods section.
  package let definition: String

  /// The publication: authors (year). Title. Journal. `nil` if there is none.
  package let reference: String?

  package let make: @Sendable (MitigationSettings) -> any Mitigation

  /// The built-in loss that the mitigation adds; `nil` if it adds none.
  package var loss: (any NamedLoss.Type)?

  /// The loss that the mitigation adds, if it is defined outside heatsweep; otherwise `nil`.
  package var function: (any MapFunction)?

  package var weightMeaning = WeightMeaning.factor

  /// Whether the model has a locator, which predicts the regions of the masks.
  package var predictsRegions = false

  /// Whether the mitigation adds an `ImageStep`, which it fits with the pretrained network.
  package var addsStep = false

  /// Whether the mitigation adds a `QuadraticPenalty`, for which the head has to be solved.
  package var penalizesHead = false

  /// The mitigations that replace this one, each in a branch of the model; empty for a single branch.
  package var branches: [MitigationKind] = []

  /// The default of the field `fill`; `nil` if the mitigation has no such field.
  package var defaultFill: RegionFill?

  /// The meaning of `MitigationSettings.weight`.
  package enum WeightMeaning: Sendable {
    case factor

    /// The weight is a fraction of the images, from 0 to 1.
    case fractionOfImages

    /// The mitigation adds no loss, and applies to all images.
    case unused
  }

  package init(
    name: String, title: String, definition: String, reference: String? = nil,
    make: @escaping @Sendable (MitigationSettings) -> any Mitigation
  ) {
    self.name = name
    self.title = title
    self.definition = definition
    self.reference = reference
    self.make = make
  }

  package var addsLossTerm: Bool { loss != nil || function != nil || penalizesHead }

  package var usesActivationMaps: Bool { function?.usesActivationMaps ?? (loss is any HeatmapLoss.Type) }

  package var explainsContrast: Bool {
    if let function { return function.maps.contains(.contrast) && !function.maps.contains(.classMap) }
    return (loss as? any HeatmapLoss.Type)?.explainsContrast ?? false
  }

  package var penalizesInputGradients: Bool { (loss?.weightScaleExponent ?? 0) > 0 }

  package var defaultMethod: AttributionMethodKind { loss?.usesGradCAM == true ? .gradcam : .hirescam }

  package var defaultWeight: Double { loss?.defaultWeight ?? 1 }

  /// Whether the last layer needs uniform initial weights; see `NamedLoss.needsUniformLastLayer`. Nothing is known
  /// about a function, so it gets the safer start.
  package var needsUniformLastLayer: Bool { loss?.needsUniformLastLayer ?? (function != nil) }
}

extension MitigationKind: RawRepresentable {
  /// Creates the kind with a name; `nil` if the name is unknown.
  package init?(rawValue: String) {
    guard let kind = Self.allCases.first(where: { $0.name == rawValue }) else { return nil }
    self = kind
  }

  package var rawValue: String { name }
}

extension MitigationKind: Codable {
  package init(from decoder: any Decoder) throws {
    let name = try String(from: decoder)
    if let kind = MitigationKind(rawValue: name) {
      self = kind
    } else if let formula = try? Formula(name) {
      self = MitigationKind(formula: formula)
    } else {
      throw DecodingError.dataCorrupted(
        DecodingError.Context(codingPath: decoder.codingPath, debugDescription: "unknown mitigation \(name)"))
    }
  }

  package func encode(to encoder: any Encoder) throws {
    try name.encode(to: encoder)
  }
}
