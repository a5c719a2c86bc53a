import Attribution
import Documents
import Networks

/// A training method against shortcuts: an extra term of the loss, such as a heatmap loss, or counterexamples.
public struct Mitigation: Codable, Sendable, Equatable {
  public var type: MitigationKind

  /// The method of the map that the loss is computed from; ignored unless `MitigationKind.usesActivationMaps`.
  public var method: AttributionMethodKind

  /// The layers whose maps the loss is averaged over; the experiment's target layers if empty.
  public var targetLayers: [String] = []

  public var targetClass: TargetClass
  public var mask: MaskKind

  /// The factor of this term in the loss. For counterexamples, the fraction of images that are changed.
  public var weight: Double

  /// The range from which the weight of each trial is sampled; `nil` if all trials have the same weight.
  public var weightRange: MitigationWeightRange?

  /// Whether the weight is adapted to the dataset; `nil` for losses without `MitigationKind.weightScaleExponent`.
  public var scalesWeight: Bool?

  /// The new content of irrelevant regions in counterexamples; `nil` for other mitigations.
  public var fill: RegionFill?

  /// The fraction of the masks that are used, 0...1; `nil` for all.
  public var maskFraction: Double?

  /// The number of epochs without this term at first, in which a model can learn the shortcut; `nil` for 0.
  public var startEpoch: Int?

  public init(
    type: MitigationKind, method: AttributionMethodKind, targetClass: TargetClass, mask: MaskKind = .inside,
    weight: Double, fill: RegionFill? = nil
  ) {
    self.type = type
    self.method = method
    self.targetClass = targetClass
    self.mask = mask
    self.weight = weight
    self.fill = fill
  }

  /// The most accurate mitigation in comparisons with shortcuts, and one of the cheapest (`cluster/studies/README.md`).
  public static let recommended = Mitigation(
    type: .counterexamples, method: .hirescam, targetClass: .trueClass, weight: 1, fill: .exchangeAll)

  static let lastLayerRetraining = Mitigation(
    type: .lastLayerRetraining, method: .hirescam, targetClass: .trueClass, weight: 1)

  package var needsAllLayers: Bool { !targetLayers.isEmpty || !type.usesActivationMaps }

  /// The first layer of `network` that the loss does not support; `nil` if it supports all.
  func unsupportedLayer(of network: Network) -> String? {
    type.loss.unsupportedLayer(of: network)
  }
}

/// The name of a method in `namedLosses`.
public struct MitigationKind: RawRepresentable, Codable, Sendable, Hashable, CaseIterable {
  public let rawValue: String

  public static let counterexamples = Self(Counterexamples.self)
  public static let lastLayerRetraining = Self(LastLayerRetraining.self)
  public static let allCases = namedLosses.map { Self($0) }

  /// - Returns: `nil` for unknown names.
  public init?(rawValue: String) {
    guard namedLosses.contains(where: { $0.name == rawValue }) else { return nil }
    self.rawValue = rawValue
  }

  public init(_ loss: any NamedLoss.Type) {
    rawValue = loss.name
  }

  /// Exists, since the initializers accept no other names.
  public var loss: any NamedLoss.Type { namedLosses.first { $0.name == rawValue }! }

  public var title: String { loss.title }

  public var definition: String { loss.definition }

  public var reference: String? { loss.reference }

  public var addsLossTerm: Bool { self != .counterexamples && self != .lastLayerRetraining }

  public var usesActivationMaps: Bool { loss is any HeatmapLoss.Type }

  public var explainsContrast: Bool { (loss as? any HeatmapLoss.Type)?.explainsContrast ?? false }

  public var defaultMethod: AttributionMethodKind { loss.usesGradCAM ? .gradcam : .hirescam }

  /// The exponent of `MitigationMasks.meanSquaredRegionDistance` in the factor of the weight; 0 if it is never scaled.
  package var weightScaleExponent: Int { loss.weightScaleExponent }
}

/// The new content of an irrelevant region in a counterexample.
public enum RegionFill: String, Codable, Sendable, CaseIterable {
  /// The irrelevant region of another image, completed by a smooth continuation where the two regions differ.
  case exchange

  /// The same, and if masks mark objects, the color, contrast and sharpness of the object in a third image.
  case exchangeAll = "exchange_all"

  case noise
}

/// The mask that a mitigation uses. All except `inside` and `object` are controls: if a loss improves the model with
/// such a mask too, the improvement is not due to the information in the image's own mask.
public enum MaskKind: String, Codable, Sendable, CaseIterable {
  case inside

  /// The object alone, if masks mark both an object and an artefact. `inside` is then everything except the artefact.
  case object

  /// The map cells of the image's own mask, in random order.
  case random

  /// The mask of another training image.
  case shuffled

  /// A mask of the whole image, so that nothing is irrelevant.
  case whole

  /// The image's own mask, shifted cyclically by half the height and width.
  case shifted

  /// The image's own mask and the lower half of the irrelevant region.
  case half
}

/// The class whose logit a map explains.
public enum TargetClass: String, Codable, Sendable, CaseIterable {
  case trueClass = "true"
  case predictedClass = "predicted"
}

extension Mitigation {
  /// `nil` for `none`, which overrides an outer setting.
  init?(_ field: StudyField) throws {
    guard field.node.fields != nil else {
      let text = field.node.text ?? ""
      if text == "none" { return nil }
      let named: [String: Mitigation] = ["recommended": .recommended, "last_layer_retraining": .lastLayerRetraining]
      guard let mitigation = named[text] else {
        throw field.error(
          expected: "`recommended`, `none` or the fields of a mitigation, such as type and weight",
          suggestion: MitigationKind(rawValue: text) == nil
            ? SpellingSuggestion.text(for: text, among: ["recommended", "none"]) : "; write `{type: \(text)}`")
      }
      self = mitigation
      return
    }
    let fields = try field.fields(known: ["type"] + Self.settings.map { $0.name })
    let type = try fields.required("type").choice(MitigationKind.self)
    try type.rejectInapplicable(fields)
    self.init(
      type: type, method: type.defaultMethod, targetClass: .trueClass, weight: type.loss.defaultWeight,
      fill: type == .counterexamples ? .exchangeAll : nil)
    scalesWeight = type.weightScaleExponent > 0 ? true : nil
    try fields.read(Self.settings, into: &self)
  }

  private static let settings: SettingTable<Mitigation> = [
    ("method", { $0.method = try $1.lossMethod() }),
    ("target_layers", { $0.targetLayers = try $1.items(expected: "layer names").map { try $0.name() } }),
    ("target_class", { $0.targetClass = try $1.choice(TargetClass.self) }),
    ("mask", { $0.mask = try $1.choice(MaskKind.self) }),
    ("weight", { try $0.readWeight($1) }),
    ("scale", { $0.scalesWeight = try $1.choice(among: ["automatic", "none"]) == "automatic" }),
    ("fill", { $0.fill = try $1.choice(RegionFill.self) }),
    ("mask_fraction", { $0.maskFraction = try $1.number(in: StudyLimits.fraction) }),
    ("start_epoch", { $0.startEpoch = try $1.integer(in: StudyLimits.epochs) }),
  ]

  /// Reads a number, or a range to search.
  private mutating func readWeight(_ field: StudyField) throws {
    if field.node.fields == nil {
      weight = try field.number(in: StudyLimits.mitigationWeight)
    } else {
      let range = try MitigationWeightRange(field)
      // A placeholder until the weight of a trial is sampled.
      weight = range.limits[0]
      weightRange = range
    }
    let maximum = weightRange?.limits.max() ?? weight
    guard type != .counterexamples || maximum <= 1 else {
      throw field.error(expected: "a fraction of the images from 0 to 1", found: "\(maximum)")
    }
  }
}

extension MitigationKind {
  fileprivate func rejectInapplicable(_ fields: StudyFields) throws {
    func reject(_ names: [String], because reason: String) throws {
      if let field = names.compactMap({ fields[$0] }).first {
        throw field.error("does not apply to `\(rawValue)`, which \(reason); remove it")
      }
    }

    if !usesActivationMaps {
      try reject(["method", "target_layers", "target_class"], because: "uses no class activation map")
    }
    if explainsContrast { try reject(["target_class"], because: "compares the maps of all classes") }
    if self != .counterexamples { try reject(["fill"], because: "changes no images") }
    if self == .lastLayerRetraining {
      try reject(["mask", "weight", "mask_fraction", "start_epoch"], because: "changes neither images nor loss")
    }
    if weightScaleExponent == 0 { try reject(["scale"], because: "penalizes no input gradients") }
  }
}

extension StudyField {
  fileprivate func lossMethod() throws -> AttributionMethodKind {
    let method = try choice(AttributionMethodKind.self)
    guard [.hirescam, .gradcam].contains(method) else {
      throw error(expected: "a method that losses support, hirescam or gradcam")
    }
    return method
  }
}
