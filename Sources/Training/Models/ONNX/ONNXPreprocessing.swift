import DatasetSources
import Datasets
import ModelExchange

/// The inputs of an ONNX graph, and the steps of `ImagePreparation` on them.
struct ONNXPreprocessing {
  /// The prepared image or slices, batch x channels x height x width, from -1 to 1.
  let images: ONNXValue

  /// The part of the input that they show.
  let box: ONNXBox

  init(_ preprocessing: Preprocessing, in graph: ONNXGraph) {
    let files = preprocessing.usualFiles
    let settings = preprocessing.settings
    let format = preprocessing.format
    let axes = (files.areVolumes ? ["slices"] : []) + ["rows", "columns"]
    let type: Onnx_TensorProto.DataType =
      files.bitDepth == .uint8 ? .uint8 : files.bitDepth == .uint16 ? .uint16 : .float
    let input = graph.input("image", type, axes + ["channels"], "The values in the file, gray or RGB").cast()
    let values = (files.areVolumes ? input : input("Unsqueeze", [0]))(
      "Transpose", with: ["perm": .integers([0, 3, 1, 2])])
    let (black, white) = Self.window(of: values, files.scaling)
    // The width is negative for files whose lowest value is white.
    let width = white - black
    var levels = ((values - black) / width("Equal", 0)("Where", ONNXValue.tiny, width))("Clip", 0, 1)
    if files.areVolumes, settings.slices == .middle {
      levels = levels("Gather", (levels.size(0) / 2).cast(to: .int64)("Reshape", [1]))
    }
    let imageSizes = [values.size(2), values.size(3)]
    var sizes = imageSizes
    if let target = settings.spacing, files.haveSpacing {
      let spacing = graph.input("spacing", .float, ["2"], "The millimeters between rows, and between columns")
      sizes = (0..<2).map { (imageSizes[$0] * spacing("Gather", [$0])("Squeeze") / target + 0.5)("Floor") }
      levels = levels.resized(to: sizes)
    }
    var edges = imageSizes.map { (start: 0.value(in: graph), end: $0) }
    if let crop = settings.crop {
      var centers = sizes.map { $0 / 2 }
      if crop.center == .mask {
        let mask = graph.input("mask", .bool, axes, "The relevant region, around which the image is cropped").cast()
        let masks = mask("Unsqueeze", files.areVolumes ? [1] : [0, 1])
        centers = Self.center(of: masks, resizedTo: sizes)
        if files.areVolumes, settings.slices == .masked {
          let isMasked = masks.reduced("Max", [1, 2, 3])("Reshape", [-1])
          levels = levels("Compress", isMasked("Equal", isMasked.reduced("Max", [0])), with: ["axis": .integer(0)])
        }
      }
      let sides = [crop.size.rows, crop.size.columns].map { $0.value(in: graph) }
      let starts = (0..<2).map { (centers[$0] - sides[$0] / 2)("Floor") }
      levels = levels.resampled { axis, count in (sides[axis].centers + starts[axis]).triangles(over: count) }
      edges = (0..<2).map { axis in
        let scale = imageSizes[axis] / sizes[axis]
        return (starts[axis] * scale, (starts[axis] + sides[axis]) * scale)
      }
      sizes = sides
    }
    if let maxSide = settings.maxResolution {
      let longer = sizes.combined(by: "Max")
      levels = levels.resized(to: sizes.map { ($0 * maxSide / longer + 0.5)("Floor")("Clip", 1, $0) })
    }
    let colors = levels.resized(to: [format.height, format.width].map { $0.value(in: graph) })("Expand", [1, 3, 1, 1])
    var prepared = (colors * graph.constant([0.299, 0.587, 0.114], [3, 1, 1])).reduced("Sum", [1])
    if settings.color != .gray {
      prepared = files.areGray ? Self.hasColors(values, files)("Where", prepared, colors) : colors
    }
    images = prepared.stored(bits: format.bits)
    box = ONNXBox(edges: edges, imageSizes: imageSizes)
  }

  private static func window(of values: ONNXValue, _ scaling: IntensityScaling?) -> (ONNXValue, ONNXValue) {
    let all = values("Reshape", [-1])

    func percentile(_ percent: Double, of values: ONNXValue) -> ONNXValue {
      let position = (values.size(0) - 1) * (percent / 100)
      let count = (position("Floor") + 2)("Min", values.size(0))
      return (values.smallest(count) * (position + 0.5).interpolation(over: count)).reduced("Sum", [0])
    }

    switch scaling {
    case .range(let low, let high): return (low.value(in: all.graph), high.value(in: all.graph))
    case .full: return (all.reduced("Min", [0]), all.reduced("Max", [0]))
    case .percentiles(let low, let high):
      return (percentile(low, of: all), percentile(100 - high, of: all("Neg"))("Neg"))
    case nil:
      let window = all.graph.input("window", .float, ["2"], "The values that the DICOM file shows as black and white")
      return (window("Gather", [0]), window("Gather", [1]))
    }
  }

  /// Returns the row and the column of the center of all masks' bounding box, or of the image if they are empty.
  private static func center(of masks: ONNXValue, resizedTo sizes: [ONNXValue]) -> [ONNXValue] {
    let union = masks.reduced("Max", [0]).resampled { axis, count in
      ((sizes[axis].centers * count / sizes[axis])("Floor") + 0.5).triangles(over: count)
    }
    return [3, 2].map { otherAxis in
      let line = union.reduced("Max", [otherAxis])("Reshape", [-1])
      let last = line("ArgMax", with: ["select_last_index": .integer(1)])
      return ((line("ArgMax") + last).cast()("Squeeze") + 1) / 2
    }
  }

  /// Returns whether `FileConversion` would convert an image to gray, since no training file has colors.
  private static func hasColors(_ values: ONNXValue, _ files: UsualFiles) -> ONNXValue {
    let axes = [0, 1, 2, 3]
    let span = values.reduced("Max", axes) - values.reduced("Min", axes)
    let tolerance = (span / 32)("Max", files.bitDepth == .unknown ? 0 : 2)
    let isColored = (values.reduced("Max", [1]) - values.reduced("Min", [1]))("Greater", tolerance)
    return isColored.cast().reduced("Mean", axes)("GreaterOrEqual", UsualFiles.clearColorFraction)
  }
}
