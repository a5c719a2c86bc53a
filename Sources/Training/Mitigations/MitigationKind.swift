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
      .variance, .camVariance, .regionEnsemble, .regionPooling, .secondPass, .backgroundExchange, .lastLayerRetraining,
      .groupAdjustment, .groupDRO,
    ]

  /// The name of the mitigation in study files, such as `right_reasons`.
  package let name: String

  /// The title of the mitigation in reports, such as `right-reasons loss`.
  package let title: String

  /// The method in words, for a methods section.
  package let definition: String

  /// The publication: authors (year). Title. Journal. `nil` if there is none.
  package let reference: String?

  /// How the mitigation differs from its source; see `NamedLoss.origin`.
  package let origin: String?

  package let mechanism: Mechanism
  package let make: @Sendable (MitigationSettings) -> any Mitigation

  /// The way in which a mitigation acts on a model, from which follows which of its settings have an effect.
  package enum Mechanism: Sendable {
    /// Adds a built-in loss.
    case namedLoss(any NamedLoss.Type)

    /// Adds a loss that is defined outside heatsweep.
    case mapFunction(any MapFunction)

    /// Changes a fraction of the training images, given by the weight.
    /// - Parameter defaultFill: the default of the field `fill`; `nil` if the mitigation has no such field.
    case imageEdit(defaultFill: RegionFill?)

    /// Pools the features in the regions that a localizer predicts.
    case regionPooling

    /// The same, and adds the `VarianceLoss`.
    case penalizedRegionPooling

    /// Adds an `ImageStep` that crops each image to the region that a localizer predicts.
    case regionCropping

    /// Trains a branch of the model with each of some mitigations, and averages their logits.
    case ensemble([MitigationKind])

    /// Corrects the head with labels or groups, without masks.
    case headCorrection

    /// Changes how often the images are drawn, and how much they count in the loss.
    case reweighting
  }

  /// The meaning of `MitigationSettings.weight`.
  package enum WeightMeaning: Sendable {
    case factor

    /// The weight is a fraction of the images, from 0 to 1.
    case fractionOfImages

    /// The mitigation adds no loss, and applies to all images.
    case unused
  }

  package init(
    name: String, title: String, mechanism: Mechanism, definition: String, reference: String? = nil,
    origin: String? = nil, make: @escaping @Sendable (MitigationSettings) -> any Mitigation
  ) {
    self.name = name
    self.title = title
    self.mechanism = mechanism
    self.definition = definition
    self.reference = reference
    self.origin = origin
    self.make = make
  }

  package var weightMeaning: WeightMeaning {
    switch mechanism {
    case .namedLoss, .mapFunction, .regionPooling, .penalizedRegionPooling: .factor
    case .imageEdit: .fractionOfImages
    case .regionCropping, .ensemble, .headCorrection, .reweighting: .unused
    }
  }

  /// Whether the model has a localizer, which predicts the regions of the masks.
  package var predictsRegions: Bool {
    switch mechanism {
    case .regionPooling, .penalizedRegionPooling, .regionCropping: true
    case .ensemble(let branches): branches.contains(where: \.predictsRegions)
    case .namedLoss, .mapFunction, .imageEdit, .headCorrection, .reweighting: false
    }
  }

  package var loss: (any NamedLoss.Type)? { if case .namedLoss(let loss) = mechanism { loss } else { nil } }

  package var function: (any MapFunction)? { if case .mapFunction(let function) = mechanism { function } else { nil } }

  package var defaultFill: RegionFill? { if case .imageEdit(let fill) = mechanism { fill } else { nil } }

  package var branches: [MitigationKind] { if case .ensemble(let branches) = mechanism { branches } else { [] } }

  package var cropsToRegion: Bool { if case .regionCropping = mechanism { true } else { false } }

  /// Whether it adds the `VarianceLoss`, which is quadratic in the weights of a linear probe.
  package var hasQuadraticLoss: Bool { self == .variance || self == .camVariance }

  package var addsLossTerm: Bool { loss != nil || function != nil || hasQuadraticLoss }

  package var usesActivationMaps: Bool { function?.usesActivationMaps ?? loss?.usesActivationMaps ?? false }

  package var explainsContrast: Bool {
    if let function { return function.maps.contains(.contrast) && !function.maps.contains(.classMap) }
    return loss?.explainsContrast ?? false
  }

  package var penalizesInputGradients: Bool { (loss?.weightScaleExponent ?? 0) > 0 }

  package var defaultMethod: AttributionMethodKind { loss?.usesGradCAM == true ? .gradcam : .hirescam }

  package var defaultWeight: Double { loss?.defaultWeight ?? 1 }

  /// Whether the last layer needs uniform initial weights; see `NamedLoss.needsUniformLastLayer`. Nothing is known
  /// about a function, so the safer start is advised.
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
}
