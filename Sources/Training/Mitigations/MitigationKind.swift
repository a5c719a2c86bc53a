import Attribution
import Images
import Registry

/// A type of mitigation: all that study files, the trainer and reports know about it, and how its hooks are created.
///
/// Each type is declared in the file of its `Mitigation`, and listed in `builtIn`. The trainer and the analysis ask
/// for its properties, and never compare it with a particular type.
package struct MitigationKind: Sendable, Hashable, CaseIterable {
  /// The types that the program adds.
  package static let registry = Registry<MitigationKind>()

  /// All types, in the order in which they are listed.
  package static let allCases = builtIn + registry.elements

  private static let builtIn: [MitigationKind] =
    namedLosses.map(MitigationKind.init) + [
      .logitPairing, .variance, .camVariance, .regionEnsemble, .regionPooling, .secondPass, .backgroundExchange,
      .lastLayerRetraining,
      .groupAdjustment, .groupDRO,
    ]

  /// The name of the mitigation in study files, such as `right_reasons`.
  package let name: String

  /// The title of the mitigation in reports, such as `right-reasons loss`.
  package let title: String

  /// The method in words, for the manual.
  package let definition: String

  /// The publication: authors (year). Title. Journal. `nil` if there is none.
  package var reference: String?

  /// How the mitigation differs from its source; see `NamedLoss.origin`.
  package var origin: String?

  // MARK: Settings

  /// The fields that have an effect, and that a study file may therefore set.
  package var fields: Set<MitigationField> = []

  package var defaultWeight = 1.0

  // MARK: What it needs

  /// The annotation that the dataset must have; `nil` for none.
  package var requirement: MitigationRequirement?

  /// The input that the hooks need in a training step; see also `MitigationSettings.input`.
  package var input = MitigationInput.nothing

  /// The mask of the images of `ImageFormat.backgroundClass`.
  package var negativeMask = NegativeMask.missing

  /// Whether the last layer needs uniform initial weights; see `NamedLoss.needsUniformLastLayer`.
  package var needsUniformLastLayer = false

  // MARK: What it does

  package var effects: Set<MitigationEffect> = []

  /// The mitigations that this one includes, and that an arm therefore cannot list beside it.
  package var parts: [MitigationKind] = []

  /// The formula of the loss; `nil` unless a formula defines the mitigation.
  package var formula: Formula?

  let make: @Sendable (MitigationSettings) -> any Mitigation

  /// Returns the numbers of patients with the annotation of `requirement` that the mitigation needs.
  /// - Parameter hasMasks: whether the dataset has any masks. Without them, regions are predicted.
  package func sampleRequirements(hasMasks: Bool) -> [SampleRequirement] {
    let unlearned = "No weighting can teach a model a combination that it never sees."
    return switch requirement {
    case .groups: [SampleRequirement(1, in: [.training], per: .subgroups, otherwise: unlearned)]
    // The last layer is retrained on half of the validation patients, and calibrated on the others.
    case .counterexamples:
      [
        SampleRequirement(
          6, in: [.validation], per: .subgroups, otherwise: "The smallest group limits what it learns from.")
      ]
    case .masks where hasMasks:
      [SampleRequirement(2, in: [.training], per: .masks, otherwise: "It has little or no effect.")]
    case .masks, nil: []
    }
  }

  /// Whether the model has a localizer, which predicts the regions of the masks.
  package var predictsRegions: Bool { !effects.isDisjoint(with: [.poolsRegions, .cropsToRegion]) }

  package var addsLossTerm: Bool { input == .targetLayers || input == .allLayers }

  /// Whether the loss is quadratic in the weights of a linear head, so that a linear probe gets it as a
  /// `Mitigation.probePenalty`.
  package var isQuadratic: Bool { !effects.isDisjoint(with: [.penalizesVariance, .pairsImages]) }

  package var usesActivationMaps: Bool { fields.contains(.method) }

  /// Whether the maps of the loss explain the contrasts between all classes, instead of a target class.
  package var explainsContrast: Bool { usesActivationMaps && !fields.contains(.targetClass) }
}

/// A way in which a mitigation changes a model, and that plans, estimates or reports must allow for.
package enum MitigationEffect: Sendable {
  /// The head pools the features in the regions that a localizer predicts.
  case poolsRegions

  /// An `ImageStep` crops each image to the region that a localizer predicts.
  case cropsToRegion

  /// A branch of the model is trained with each of `MitigationKind.parts`, and their logits are averaged.
  case averagesParts

  /// The loss changes the gradients with respect to the pixels.
  case penalizesInputGradients

  /// The loss compares images with their `Mitigation.pairedPixels`.
  case pairsImages

  /// The loss is a variance over the cells of several images.
  case penalizesVariance

  /// The mitigation has only `Mitigation.logitOffsets`, and so changes neither images nor features.
  case offsetsLogits
}

extension MitigationKind {
  /// Creates the type of a mitigation that changes a fraction of the training images, which its weight gives.
  package init(
    imageEdit name: String, title: String, definition: String, reference: String? = nil, needsMasks: Bool,
    make: @escaping @Sendable (MitigationSettings) -> any Mitigation
  ) {
    self.init(
      name: name, title: title, definition: definition, reference: reference, fields: MitigationField.forMasks,
      requirement: needsMasks ? .masks : nil, input: .changedImages, negativeMask: .borrowed, make: make)
  }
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
    if let kind = MitigationKind(rawValue: name) ?? RemovedLoss.kinds.first(where: { $0.name == name }) {
      self = kind
    } else if let formula = try? Formula(name) {
      self = MitigationKind(formula: formula)
    } else {
      throw DecodingError.dataCorrupted(
        DecodingError.Context(codingPath: decoder.codingPath, debugDescription: "unknown mitigation \(name)"))
    }
  }
}
