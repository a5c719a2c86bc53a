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
    { settings, value in
      settings.method = try value.choice(AttributionMethodKind.self)
      guard [.hirescam, .gradcam].contains(settings.method) else {
        throw value.error(expected: "a method that losses support, hirescam or gradcam")
      }
    },
    Setting(
      Field.targetLayers.rawValue, "A list of layers, whose losses are averaged; by default those of the experiment."
    ) {
      $0.targetLayers = try $1.items(expected: "layer names").map { try $0.name() }
    },
    Setting(
      Field.targetClass.rawValue,
      "The class that the map explains: `true` (default) or `predicted`. Not for `contrastive` and `variance`."
    ) { $0.targetClass = try $1.choice(TargetClass.self) },
    Setting(
      Field.mask.rawValue,
      """
      The region that the model should use. `inside` (default) is the image's own mask or, if masks mark an artifact, \
      every pixel outside the artifact. `object` is only the object, if masks mark both an object and an artifact. For \
      control experiments: `permuted` shuffles the mask's values, `other_image` takes the mask of another image, \
      `whole` covers the whole image, `shifted` moves the mask by half the image, and `half` adds half of the \
      irrelevant region to the mask.
      """
    ) { $0.mask = try $1.choice(MaskKind.self) },
    Setting(Field.weight.rawValue, "The loss factor or, for `background_exchange`, the fraction of edited images.") {
      settings, value in
      settings.weight = try value.number(in: StudyLimits.mitigationWeight)
      guard settings.type.weightMeaning != .fractionOfImages || settings.weight <= 1 else {
        throw value.error(expected: "a fraction of the images from 0 to 1", found: "\(settings.weight)")
      }
    },
    Setting(
      Field.scale.rawValue,
      """
      `automatic` (default) or `none`, for `right_reasons` and `better_reasons`. `automatic` multiplies the weight by \
      a factor that depends on how much the irrelevant regions differ between images, so that a weight of 1 works both \
      for small patches and for large backgrounds.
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
    Setting(
      Field.stepSize.rawValue,
      "For `group_dro`, how fast the weights follow the losses: 0.01 by default, and 0 for plain balancing."
    ) { $0.stepSize = try $1.number(in: StudyLimits.stepSize) },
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
    case stepSize = "step_size"

    /// Returns a clause such as `changes no images` if the field has no effect on a kind of mitigation, else `nil`.
    func reasonForNoEffect(on kind: MitigationKind) -> String? {
      let correctsOnlyHead = if case .headCorrection = kind.mechanism { true } else { false }
      if correctsOnlyHead || kind == .groupDRO, [.mask, .maskFraction, .weight, .delayEpochs].contains(self) {
        return "uses no masks and adds no term to the loss"
      }
      switch self {
      case .method, .targetLayers, .targetClass:
        if self == .targetClass, kind.explainsContrast { return "compares the maps of all classes" }
        return kind.usesActivationMaps ? nil : "uses no class activation map"
      case .fill:
        guard case .imageEdit = kind.mechanism else { return "changes no images" }
        let isUserDefinedEdit = kind.defaultFill == nil
        return isUserDefinedEdit ? "is not built in" : nil
      case .scale:
        let isUserDefinedLoss = kind.function != nil
        if isUserDefinedLoss { return "is not built in" }
        return kind.penalizesInputGradients ? nil : "penalizes no input gradients"
      case .mask, .delayEpochs:
        return kind.predictsRegions ? "learns each image's own mask before the first epoch" : nil
      case .weight:
        return kind.weightMeaning == .unused ? "adds no loss" : nil
      case .stepSize:
        return kind == .groupDRO ? nil : "has no weights of groups"
      case .maskFraction:
        return nil
      }
    }
  }
}
