import Attribution
import Documents
import Mitigations

extension MitigationSettings {
  /// Reads a mapping with the fields of a mitigation.
  init(_ field: StudyField) throws {
    // The formula is read first, since the rest of a formula without quotes looks like an unknown field.
    let formula = try MitigationKind.formula(in: field)
    let fields = try field.fields(known: Self.fields.names)
    let type = try formula ?? fields.required("type").choice(MitigationKind.self)
    for (name, reason) in type.inapplicableFields {
      if let field = fields[name] {
        throw field.error("does not apply to `\(type.rawValue)`, which \(reason); remove it")
      }
    }
    self.init(type)
    try fields.read(Self.settings, into: &self)
  }

  package static let fields =
    [
      FieldDefinition("type", "The name of a [mitigation](reference-mitigations.md)."),
      FieldDefinition("formula", "Instead of `type`: [your own loss](your-own-loss.md)."),
    ] + settings.map(\.definition)

  private static let settings: [Setting<MitigationSettings>] = [
    Setting("method", "`hirescam` or `gradcam`: the class activation map that the loss is computed from.") {
      $0.method = try $1.lossMethod()
    },
    Setting("target_layers", "A list of layers, whose losses are averaged; by default those of the experiment.") {
      $0.targetLayers = try $1.items(expected: "layer names").map { try $0.name() }
    },
    Setting(
      "target_class", "`true` (default) or `predicted`: the class whose logit the map explains. Not for `contrastive`."
    ) { $0.targetClass = try $1.choice(TargetClass.self) },
    Setting(
      "mask",
      """
      `inside` (default) is the image's own mask, and `object` the same without the background, for masks that mark an \
      artefact. Controls are `random` (the mask's cells in random order), `shuffled` (another image's mask), `whole` \
      (the whole image), `shifted` (by half the image) and `half` (covers half of the irrelevant region).
      """
    ) { $0.mask = try $1.choice(MaskKind.self) },
    Setting("weight", "The factor of the loss or, for `background_exchange`, the fraction of the images.") {
      try $0.readWeight($1)
    },
    Setting(
      "scale",
      """
      `automatic` (default) or `none`, for `right_reasons` and `better_reasons`. Multiplies the weight by how much the \
      irrelevant regions differ between images, so that 1 suits small patches and large backgrounds.
      """
    ) { $0.scalesWeight = try $1.choice(among: ["automatic", "none"]) == "automatic" },
    Setting(
      "fill",
      """
      For `background_exchange`, the new content of the irrelevant region. `exchange_all` (default) takes the region \
      of a random other image and, if masks mark objects, gives the object another color, contrast and sharpness. \
      `exchange` takes only the region, and `noise` fills it with noise.
      """
    ) { $0.fill = try $1.choice(RegionFill.self) },
    Setting(
      "mask_fraction",
      """
      The fraction of the training images whose masks are used, 0 to 1; all by default. On a pretrained network, the \
      others get [predicted regions](how-mitigations-work.md#the-locator).
      """
    ) { $0.maskFraction = try $1.number(in: StudyLimits.fraction) },
    Setting("start_epoch", "Epochs to train before the mitigation is enabled; 0 by default.") {
      $0.startEpoch = try $1.integer(in: 0...StudyLimits.epochs.upperBound)
    },
  ]

  private mutating func readWeight(_ field: StudyField) throws {
    weight = try field.number(in: StudyLimits.mitigationWeight)
    guard type.weightMeaning != .fractionOfImages || weight <= 1 else {
      throw field.error(expected: "a fraction of the images from 0 to 1", found: "\(weight)")
    }
  }
}

extension MitigationKind {
  /// The fields of mitigations that do not apply to this kind, each with the reason as a clause.
  var inapplicableFields: [(name: String, reason: String)] {
    var fields: [(name: String, reason: String)] = []

    func add(_ names: [String], because reason: String) {
      fields += names.map { ($0, reason) }
    }

    if !usesActivationMaps {
      add(["method", "target_layers", "target_class"], because: "uses no class activation map")
    }
    if explainsContrast { add(["target_class"], because: "compares the maps of all classes") }
    if defaultFill == nil {
      add(["fill"], because: weightMeaning == .fractionOfImages ? "is not built in" : "changes no images")
    }
    if predictsRegions {
      add(["mask", "start_epoch"], because: "learns each image's own mask before the first epoch")
      if weightMeaning == .unused { add(["weight"], because: "adds no loss") }
    } else if weightMeaning == .unused {
      add(["mask", "weight", "mask_fraction", "start_epoch"], because: "uses no masks and adds no term to the loss")
    }
    if function != nil { add(["scale"], because: "is not built in") }
    if !penalizesInputGradients { add(["scale"], because: "penalizes no input gradients") }
    return fields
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
