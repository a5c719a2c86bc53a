import Foundation

/// The design of a tiny dataset, and the field `data` that describes it. Its images show a disc, whose stripes depend
/// on the class.
struct RandomDataset {
  enum Layout: CaseIterable {
    case folder, patterns, table, npz, npy, acdc
  }

  enum Masks {
    case none

    /// The disc has the value 1 and its center 2, and a marker in a corner has 3.
    case codes

    case binary

    /// Only two of three patients have a mask.
    case partial

    /// The weights fall from the center of the disc.
    case soft

    /// The marker is marked, instead of the disc.
    case marker

    /// Boxes in a COCO file.
    case boxes

    /// Only the images of the second class have a disc in their mask.
    case presence
  }

  /// What the column of labels contains.
  enum Labels {
    case names, numbers

    /// Each class is a label of its own, and some images have a rare one too.
    case findings
  }

  let seed: UInt64
  let layout: Layout
  private(set) var classCount: Int
  private(set) var masks = Masks.none
  private(set) var labels = Labels.names
  let rows: Int
  let columns: Int
  private(set) var channels: Int

  /// The slices of each volume; `nil` for PNG files.
  private(set) var sliceCount: Int?

  private(set) var views = ["front"]

  private(set) var data: YAMLFields = [:]

  var patientCount: Int { classCount * (classCount > 4 ? 7 : 12) }

  var classes: [String] {
    guard layout != .acdc else { return Array(["NOR", "MINF", "DCM", "HCM", "RV"].prefix(classCount)) }
    return (0..<classCount).map { "kind\($0)" }
  }

  /// The channels of the images that networks get.
  var preparedChannels: Int { data["color"].map { $0 == "rgb" ? 3 : 1 } ?? channels }

  var hasMasks: Bool { masks != .none || data["irrelevant_boxes"] != nil }

  var hasFolds: Bool { data["split"]?.contains("folds") == true }

  var hasFiles: Bool { layout != .npz && layout != .npy }

  init(_ draw: inout Draw, seed: UInt64) {
    self.seed = seed
    layout = draw.one(of: Layout.allCases + [.folder, .patterns, .patterns, .table, .table, .table])
    classCount =
      layout != .acdc && draw.chance(0.06) ? draw.one(of: [12, 12, 40, 260]) : draw.one(of: [2, 2, 2, 3, 4])
    (rows, columns) = draw.one(of: [(32, 32), (32, 40), (37, 33)])
    channels = draw.one(of: [1, 3])
    if layout == .acdc || ([.patterns, .table].contains(layout) && classCount < 5 && draw.chance(0.3)) {
      sliceCount = 3
      channels = 1
      let values: KeyValuePairs = ["slices": ["masked", "all", "middle"], "spacing": ["0.9"]]
      draw.some(of: values, 0.3, into: &data)
    }
    if classCount < 5, draw.chance(0.3) { views = ["front", "side"] }
    switch layout {
    case .folder: drawFolder(&draw)
    case .patterns: drawPatterns(&draw)
    case .table: drawTable(&draw)
    case .npz, .npy: drawArrays(&draw)
    case .acdc: drawACDC(&draw)
    }
    drawMaskValues(&draw)
    drawPreparation(&draw)
    drawClasses(&draw)
    drawSplit(&draw)
  }

  private mutating func drawFolder(_ draw: inout Draw) {
    data["folder"] = "data/images"
    data["patients"] = views.count > 1 ? "\"{patient}_*\"" : "none"
    masks = draw.one(of: [.none, .binary, .binary, .partial, .soft, .marker, .boxes])
    switch masks {
    case .none: data["masks"] = draw.one(of: ["none", nil])
    case .boxes: data["annotations"] = "data/boxes.json"
    default: data["masks"] = "data/masks"
    }
    if classCount < 5, draw.chance(0.35) { data["counterexamples"] = "counterexamples/images" }
  }

  private mutating func drawPatterns(_ draw: inout Draw) {
    let hasRoot = draw.chance(0.3)
    let root = hasRoot ? "" : "data/"
    if hasRoot { data["root"] = "data" }
    masks = draw.one(of: [.none, .binary, .codes, .partial, .soft, .marker] + (classCount == 2 ? [.presence] : []))
    var label = "{label}"
    if masks == .presence {
      data["label_from_mask"] = draw.one(of: ["presence", "value"])
      label = "*"
    } else if draw.chance(0.3) {
      data["table"] = "data/patients.csv"
      data["columns"] = "{patient: Id, label: Category}"
      label = "*"
    }
    data["images"] = "\"\(root)images/\(label)/{patient}_{view}.*\""
    guard masks != .none else { return }
    data["masks"] = "\"\(root)masks/*/{patient}_{view}.*\""
    guard views.count == 1, draw.chance(0.3) else { return }
    data["masks"] = "\"\(root)masks/*/{file}.*\""
    data["mask_table"] = "data/masks.csv"
    data["mask_columns"] = "{patient: Id, file: Mask}"
  }

  private mutating func drawTable(_ draw: inout Draw) {
    data["table"] = "data/columns.csv"
    if seed.isMultiple(of: 3) { data["ignore_dicom_patients"] = "true" }
    masks = draw.one(of: [.none, .binary, .binary, .codes, .partial, .soft, .marker])
    draw.some(of: ["group": ["scanner"]], 0.6, into: &data)
    draw.some(of: ["not_shortcuts": ["[age]"]], 0.2, into: &data)
    if classCount == 2 { labels = draw.one(of: [.names, .names, .numbers, .names, .findings, .findings]) }
    if labels == .numbers { data["label_threshold"] = "0.5" }
    guard labels == .findings else { return }
    data["labels"] = draw.one(of: ["all", "[kind1, kind0]", "kind1"])
    draw.some(of: ["label_values": ["{'': missing}"], "uncertain_labels": ["negative", "positive"]], 0.5, into: &data)
    guard seed.isMultiple(of: 2) else { return }
    data["label_separator"] = "';|'"
    data["label_aliases"] = "{rare: scarce}"
    data["disputed_labels"] = "uncertain"
  }

  private mutating func drawArrays(_ draw: inout Draw) {
    views = ["front"]
    data["patients"] = "none"
    masks = draw.one(of: [.none, .binary, .codes])
    if layout == .npz {
      data["npz"] = "data/arrays.npz"
      if draw.chance(0.5) { data["arrays"] = "{images: x, labels: y}" }
    } else {
      data["npy"] =
        "{images: data/images.npy, labels: data/labels.npy\(masks == .none ? "" : ", masks: data/masks.npy")}"
    }
  }

  private mutating func drawACDC(_ draw: inout Draw) {
    data["acdc"] = "data"
    views = ["ED", "ES"]
    masks = .codes
    draw.some(of: ["frames": ["[ED]", "[ES, ED]"]], 0.5, into: &data)
  }

  private mutating func drawMaskValues(_ draw: inout Draw) {
    switch masks {
    case .codes:
      data["relevant"] = draw.one(of: ["[1, 2]", "[1, 2, 3]"])
      if data["relevant"] == "[1, 2]" { data["regions"] = draw.one(of: ["{marker: [3]}", "{hair: [3]}"]) }
    case .soft: data["soft_masks"] = "true"
    case .marker: data["irrelevant"] = "[255]"
    case .binary: draw.some(of: ["soft_masks": ["false"]], 0.1, into: &data)
    case .none, .partial, .boxes, .presence: break
    }
    if masks != .soft { draw.some(of: ["irrelevant_boxes": ["[0, 0, 6, 6]"]], 0.12, into: &data) }
    if !hasMasks { draw.some(of: ["region": ["none", "center", "{center: [0, 0.2, 0.7, 0.9]}"]], 0.5, into: &data) }
  }

  private mutating func drawPreparation(_ draw: inout Draw) {
    let centers = [.binary, .codes].contains(masks) ? ["image", "mask"] : ["image"]
    let values: KeyValuePairs = [
      "size": ["[28, 44]", "[48, 48]"],
      "crop": centers.map { "{size: [30, 30], center: \($0)}" },
      "intensities": ["full", "{percentiles: [1, 99]}", "{range: [10, 200]}"],
      "color": ["gray", "rgb"],
    ]
    draw.some(of: values, 0.15, into: &data)
    if data["size"] != nil { draw.some(of: ["max_resolution": ["28"]], 0.4, into: &data) }
  }

  private mutating func drawClasses(_ draw: inout Draw) {
    guard hasFiles, labels == .names, masks != .presence, classCount < 5 else { return }
    draw.some(of: ["classes": [yamlList(classes.reversed())]], 0.15, into: &data)
    if data["classes"] != nil { data["ordered"] = "true" }
    draw.some(of: ["stamp": [classes[0]]], 0.06, into: &data)
    if classCount == 2 { draw.some(of: ["positive": classes], 0.5, into: &data) }
  }

  private mutating func drawSplit(_ draw: inout Draw) {
    let folds =
      classCount > 12
      ? [] : ["{folds: 3}", layout == .table ? draw.one(of: ["{folds: site}", "{folds: round}"]) : "{folds: 3}"]
    draw.some(of: ["split": folds + ["{training: 0.5, validation: 0.25, test: 0.25}"]], 0.4, into: &data)
    if !hasFolds { draw.some(of: ["balance": ["none", "oversample", "undersample"]], 0.2, into: &data) }
  }
}
