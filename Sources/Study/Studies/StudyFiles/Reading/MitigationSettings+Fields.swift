import Attribution
import Documents
import Images
import Mitigations

extension MitigationSettings {
  private typealias Field = MitigationField

  init(_ field: DocumentField) throws {
    // The formula is read first, to give the right error: YAML splits an unquoted formula at its commas, and the pieces
    // would otherwise be reported as unknown fields.
    let formula = try MitigationKind.formula(in: field)
    let fields = try field.fields(known: Self.fields.names)
    let implied: MitigationKind? = fields[Field.ignore.rawValue] != nil && fields["type"] == nil ? .logitPairing : nil
    let type = try formula ?? implied ?? fields.required("type").choice(MitigationKind.self)
    for option in Field.allCases where !type.fields.contains(option) {
      guard let value = fields[option.rawValue] else { continue }
      let names = Field.allCases.filter(type.fields.contains).map { "`\($0.rawValue)`" }
      let accepted = names.isEmpty ? "has no settings" : "takes only \(names.list("and"))"
      throw value.error("does not apply to `\(type.name)`, which \(accepted); remove it")
    }
    self.init(type)
    try fields.read(Self.settings, into: &self)
    if ignored != nil, let fraction = fields[Field.maskFraction.rawValue] {
      throw fraction.error("is for the masks of a dataset, which `ignore` replaces; remove it")
    }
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
      Field.ignore.rawValue,
      """
      [Cues](cues.md): numbers of concepts, whose regions take the place of the masks, such as `[1, 3]`. The default \
      `type` is then `logit_pairing`, which also takes the names of properties and columns.
      """
    ) { settings, value in
      let items = value.node.list == nil ? [value] : try value.items(expected: "cues")
      let takesNames = settings.type.effects.contains(.pairsImages)
      settings.ignored = Ignored(items.map { $0.node.text ?? "" })
      guard let ignored = settings.ignored, takesNames || ignored.names.count == ignored.numbers.count else {
        let numbers = "numbers of concepts from 1 to \(Concept.numbers.upperBound)"
        throw value.error(expected: numbers + (takesNames ? ", properties or columns" : ""), found: value.node.flowText)
      }
    },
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
      guard settings.type.input != .changedImages || settings.weight <= 1 else {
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
}
