import Attribution
import Documents
import Mitigations

extension MitigationSettings {
  init(_ field: DocumentField) throws {
    // The formula is read first, since YAML splits an unquoted one at commas into what look like unknown fields.
    let formula = try MitigationKind.formula(in: field)
    let fields = try field.fields(known: Self.fields.names)
    let type = try formula ?? fields.required("type").choice(MitigationKind.self)
    for option in Field.allCases {
      guard let value = fields[option.rawValue], let reason = option.reasonForNoEffect(on: type) else { continue }
      throw value.error("does not apply to `\(type.name)`, which \(reason); remove it")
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
    Setting(Field.method.rawValue, "`hirescam` or `gradcam`: the class activation map that the loss is computed from.")
    {
      $0.method = try $1.choice(AttributionMethodKind.self)
      guard [.hirescam, .gradcam].contains($0.method) else {
        throw $1.error(expected: "a method that losses support, hirescam or gradcam")
      }
    },
    Setting(
      Field.targetLayers.rawValue, "A list of layers, whose losses are averaged; by default those of the experiment."
    ) {
      $0.targetLayers = try $1.items(expected: "layer names").map { try $0.name() }
    },
    Setting(
      Field.targetClass.rawValue,
      "`true` (default) or `predicted`: the class whose logit the map explains. Not for `contrastive`."
    ) { $0.targetClass = try $1.choice(TargetClass.self) },
    Setting(
      Field.mask.rawValue,
      """
      `inside` (default) is the image's own mask. If masks mark an artifact, that is all other pixels, and `object` is \
      only the object. Controls are `permuted` (the mask's values in random order), `other_image` (another image's), \
      `whole` (the whole image), `shifted` (by half the image) and `half` (the mask and half of the irrelevant region).
      """
    ) { $0.mask = try $1.choice(MaskKind.self) },
    Setting(Field.weight.rawValue, "The loss factor or, for `background_exchange`, the fraction of edited images.") {
      $0.weight = try $1.number(in: StudyLimits.mitigationWeight)
      guard $0.type.weightMeaning != .fractionOfImages || $0.weight <= 1 else {
        throw $1.error(expected: "a fraction of the images from 0 to 1", found: "\($0.weight)")
      }
    },
    Setting(
      Field.scale.rawValue,
      """
      `automatic` (default) or `none`, for `right_reasons` and `better_reasons`. Multiplies the weight by how much the \
      irrelevant regions differ between images, so that 1 suits small patches and large backgrounds.
      """
    ) { $0.scalesWeight = try $1.choice(among: ["automatic", "none"]) == "automatic" },
    Setting(
      Field.fill.rawValue,
      """
      For `background_exchange`, the new content of the irrelevant region. `exchange_all` (default) takes the region \
      of a random other image and, if masks mark objects, gives the object another color, contrast and sharpness. \
      `exchange` takes only the region, and `noise` fills it with noise.
      """
    ) { $0.fill = try $1.choice(RegionFill.self) },
    Setting(
      Field.maskFraction.rawValue,
      """
      The fraction of the training images whose masks are used, 0 to 1; all by default. On a pretrained network, the \
      others get [predicted regions](how-mitigations-work.md#the-localizer).
      """
    ) { $0.maskFraction = try $1.number(in: StudyLimits.fraction) },
    Setting(Field.delayEpochs.rawValue, "Epochs to train before the mitigation is enabled; 0 by default.") {
      $0.delayEpochs = try $1.integer(in: StudyLimits.delayEpochs)
    },
  ]

  /// A field of a mitigation besides `type` and `formula`.
  enum Field: String, CaseIterable {
    case method
    case targetLayers = "target_layers"
    case targetClass = "target_class"
    case fill, mask, weight
    case maskFraction = "mask_fraction"
    case delayEpochs = "delay_epochs"
    case scale

    /// Returns a clause such as `changes no images` if the field has no effect on a kind of mitigation, else `nil`.
    func reasonForNoEffect(on kind: MitigationKind) -> String? {
      // The first matching case applies, so that `headCorrection` covers only the fields below it.
      switch (self, kind.mechanism) {
      case (.targetClass, _) where kind.explainsContrast:
        "compares the maps of all classes"
      case (.method, _), (.targetLayers, _), (.targetClass, _):
        kind.usesActivationMaps ? nil : "uses no class activation map"
      // Mitigations that users define, by a loss formula or in Swift code, have no `fill` or `scale`.
      case (.fill, .imageEdit(defaultFill: nil)), (.scale, .mapFunction):
        "is not built in"
      case (.fill, _):
        kind.defaultFill == nil ? "changes no images" : nil
      case (.scale, _):
        kind.penalizesInputGradients ? nil : "penalizes no input gradients"
      case (_, .headCorrection):
        "uses no masks and adds no term to the loss"
      case (.mask, _), (.delayEpochs, _):
        kind.predictsRegions ? "learns each image's own mask before the first epoch" : nil
      case (.weight, _):
        kind.weightMeaning == .unused ? "adds no loss" : nil
      case (.maskFraction, _):
        nil
      }
    }
  }
}
