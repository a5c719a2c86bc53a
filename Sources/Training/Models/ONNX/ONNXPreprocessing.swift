import DatasetSources
import Datasets
import Images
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
    let imageSizes = [values.size(2), values.size(3)]
    let fixedLevels = Self.fixedLevels(of: values, files)
    let spacing = files.haveSpacing ? settings.spacing : nil
    var sizes = imageSizes
    if let spacing {
      let own = graph.input("spacing", .float, ["2"], "The millimeters between rows, and between columns")
      sizes = (0..<2).map { (imageSizes[$0] * own("Gather", [$0])("Squeeze") / spacing + 0.5)("Floor") }
    }
    var masks: ONNXValue?
    if settings.needsMasks {
      let mask = graph.input("mask", .bool, axes, "The relevant region, around which the image is cropped").cast()
      masks = mask("Unsqueeze", files.areVolumes ? [1] : [0, 1])
    }
    var window = Self.window(of: settings.crop, masks: masks, in: sizes)
    let centerBox = settings.rules?.centerBox
    if centerBox != nil {
      let scan =
        settings.rules?.usualValues?.hasBars == true
        ? ONNXRange.scan(in: Self.isLit(values, levels: fixedLevels)) : imageSizes.map(ONNXRange.init(count:))
      window = ONNXRange.limited(window, to: (0..<2).map { scan[$0].scaled(from: imageSizes[$0], to: sizes[$0]) })
    }
    let centers = settings.rules.map { rules in
      (0..<2).map { axis in
        let center = window[axis].center(rules.measuredBox, axis: axis)
        return (source: center.scaled(from: sizes[axis], to: imageSizes[axis]), target: center)
      }
    }
    var levels = fixedLevels ?? Self.relativeLevels(of: values, files.scaling, center: centers?.map(\.source))
    if files.areVolumes, settings.slices == .middle {
      levels = levels("Gather", (levels.size(0) / 2).cast(to: .int64)("Reshape", [1]))
    } else if files.areVolumes, settings.slices == .masked, let masks {
      let isMasked = masks.reduced("Max", [1, 2, 3])("Reshape", [-1])
      levels = levels("Compress", isMasked("Equal", isMasked.reduced("Max", [0])), with: ["axis": .integer(0)])
    }
    if spacing != nil { levels = levels.resized(to: sizes, isolating: centerBox == nil ? nil : centers) }
    if settings.crop != nil || centerBox != nil { levels = levels.cropped(to: window) }
    let edges = (0..<2).map { axis in
      let scale = imageSizes[axis] / sizes[axis]
      return (window[axis].start * scale, window[axis].end * scale)
    }

    func resized(_ levels: ONNXValue, to sizes: [ONNXValue]) -> ONNXValue {
      let parts = centerBox.map { box in
        (0..<2).map { axis in
          let centers = [levels.size(2 + axis), sizes[axis]].map { ONNXRange(count: $0).center(box, axis: axis) }
          return (source: centers[0], target: centers[1])
        }
      }
      return levels.resized(to: sizes, isolating: parts)
    }

    if let maxSide = settings.maxResolution {
      let sides = window.map(\.count)
      let longer = sides.combined(by: "Max")
      levels = resized(levels, to: sides.map { ($0 * maxSide / longer + 0.5)("Floor")("Clip", 1, $0) })
    }
    let colors = resized(levels, to: [format.height, format.width].map { $0.value(in: graph) })("Expand", [1, 3, 1, 1])
    var prepared = (colors * graph.constant([0.299, 0.587, 0.114], [3, 1, 1])).reduced("Sum", [1])
    if settings.color != .gray {
      prepared = files.areGray ? Self.hasColors(values, files)("Where", prepared, colors) : colors
    }
    images = prepared.stored(bits: format.bits)
    box = ONNXBox(edges: edges, imageSizes: imageSizes)
  }

  /// Returns the levels from 0 to 1; `nil` if they depend on the values of each file.
  private static func fixedLevels(of values: ONNXValue, _ files: UsualFiles) -> ONNXValue? {
    let graph = values.graph
    switch files.scaling {
    case .range(let low, let high):
      let levels = levels(of: values, black: low.value(in: graph), white: high.value(in: graph))
      return files.holdBytes && files.bitDepth != .uint8 ? (levels * 255 + 0.5)("Floor") / 255 : levels
    case .full, .percentiles, .relativeRange: return nil
    case nil:
      let window = graph.input("window", .float, ["2"], "The values that the DICOM file shows as black and white")
      return levels(of: values, black: window("Gather", [0]), white: window("Gather", [1]))
    }
  }

  /// See `PixelStack.bounds`.
  private static func relativeLevels(of values: ONNXValue, _ scaling: IntensityScaling?, center: [ONNXRange]?)
    -> ONNXValue
  {
    let measured = center.map(values.cropped)
    let brightest = measured?.reduced("Max", [1]) ?? values

    func quantile(_ fraction: ONNXValue, of values: ONNXValue) -> ONNXValue {
      let all = values("Reshape", [-1])
      let position = (all.size(0) - 1) * fraction
      let count = (position("Floor") + 2)("Min", all.size(0))
      return (all.smallest(count) * (position + 0.5).interpolation(over: count)).reduced("Sum", [0])
    }

    func percentile(_ percent: Double, of values: ONNXValue) -> ONNXValue {
      quantile((percent / 100).value(in: values.graph), of: values)
    }

    if case .relativeRange(let low, let high) = scaling {
      // See `Bulk`.
      let base = percentile(UsualFiles.bulkMargin, of: brightest)("Min", 0)
      let excess = (brightest - base)("Reshape", [-1])
      let negated = excess("Neg")
      let clipped = excess("Relu")("Min", percentile(UsualFiles.bulkMargin, of: negated)("Neg"))

      func mean(_ values: ONNXValue) -> ONNXValue { values.reduced("Mean", [0])("Squeeze") }

      let threshold = mean(clipped * clipped) / mean(clipped)("Max", ONNXValue.tiny) / 3
      let foreground = mean(excess("Greater", threshold).cast())
      let quartile = quantile(foreground * 0.75, of: negated)("Neg")
      let marks = mean(excess("Greater", quartile * UsualFiles.markFactor).cast())
      let unit = quantile((foreground + marks) / 2, of: negated)("Neg")
      return levels(of: values, black: base + unit * low, white: base + unit * high)
    }
    let percents = if case .percentiles(let low, let high) = scaling { [low, high] } else { [0.0, 100] }
    let black = percentile(percents[0], of: measured?.reduced("Min", [1]) ?? values)
    let white = percentile(100 - percents[1], of: brightest("Neg"))("Neg")
    return levels(of: values, black: black, white: white)
  }

  private static func levels(of values: ONNXValue, black: ONNXValue, white: ONNXValue) -> ONNXValue {
    // The width is negative for files whose lowest value is white.
    let width = white - black
    return ((values - black) / width("Equal", 0)("Where", ONNXValue.tiny, width))("Clip", 0, 1)
  }

  /// Returns 1 x 1 x rows x columns; see `PixelStack.scan`.
  private static func isLit(_ values: ONNXValue, levels: ONNXValue?) -> ONNXValue {
    let isLit =
      levels?("Greater", Double(PixelRectangle.maxBlackLevel))
      ?? values("Equal", 0)("Or", values("Equal", values.reduced("Min", [0, 1, 2, 3])))("Not")
    return isLit.cast().reduced("Max", [0, 1])
  }

  /// Returns the rows and the columns of a crop, or of the whole image.
  private static func window(of crop: Crop?, masks: ONNXValue?, in sizes: [ONNXValue]) -> [ONNXRange] {
    guard let crop else { return sizes.map(ONNXRange.init) }
    let centers = masks.map { center(of: $0, resizedTo: sizes) } ?? sizes.map { $0 / 2 }
    return zip(centers, [crop.size.rows, crop.size.columns]).map { center, side in
      let start = (center - Double(side) / 2)("Floor")
      return ONNXRange(start: start, end: start + side)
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
