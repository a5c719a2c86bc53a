import Images
import TrialResults

/// A panel with a grid of equally sized images and their labels.
struct ImageGrid {
  struct Item {
    let source: String

    /// SVG path of the region's outline, in pixels; empty for none.
    var outline: String

    let label: String

    /// A second line below the image; empty for none.
    var note = ""

    var description: String

    /// - Parameters:
    ///   - mask: outlined in white.
    ///   - map: heatmap that is drawn over the image.
    init(
      _ pixels: [UInt8], _ format: ImageFormat, mask: [UInt8]? = nil, map: [Float]? = nil, label: String,
      description: String
    ) throws {
      let pixels = format.shown(pixels: pixels)
      if let map {
        source = try ImageRenderer.overlayDataURI(format.shown(map: map), on: pixels, format.shown)
      } else {
        source = try ImageRenderer.imageDataURI(pixels, format.shown)
      }
      outline = mask.map { MaskOutline.path($0, format) } ?? ""
      self.label = label
      self.description = description
    }
  }

  let title: String
  let format: ImageFormat
  let items: [Item]
  var columns = 2

  /// Width of each image in pixels. The report's page fits four panels side by side if they have two images per row
  /// and this default width.
  var imageWidth = 127.0

  /// The image width, in pixels, at which three panels with three images per row fit side by side on the report's page.
  static let imageWidthForThreeColumns = 112.0

  private static let titleHeight = 26.0
  private static let gap = 6.0
  private static let labelHeight = 18.0

  private var imageHeight: Double { imageWidth * Double(format.height) / Double(format.width) }

  var panel: Panel {
    let cellWidth = imageWidth + Self.gap
    let cellHeight = imageHeight + Self.labelHeight * (items.allSatisfy(\.note.isEmpty) ? 1 : 2) + Self.gap
    let rows = (items.count + columns - 1) / columns
    let plot = Plot(width: Double(columns) * cellWidth, height: Self.titleHeight + Double(rows) * cellHeight)
    var panel = plot.panel(title: title, description: items.map(\.description).joined(separator: "; ") + ".") {
      for (index, item) in items.enumerated() {
        draw(
          item, x: Self.gap / 2 + Double(index % columns) * cellWidth,
          y: Self.titleHeight + Double(index / columns) * cellHeight)
      }
    }
    panel.isZoomable = true
    return panel
  }

  private func draw(_ item: Item, x: Double, y: Double) -> Markup {
    let translation = "translate(\(NumberText.short(x)) \(NumberText.short(y)))"
    return group {
      element("g", ["transform": "\(translation) scale(\(imageWidth / Double(format.width)))"]) {
        element("image", ["href": item.source, "width": "\(format.width)", "height": "\(format.height)"])
        if !item.outline.isEmpty { element("path", ["d": item.outline, "class": "outline"]) }
      }
      // Without a frame, a white marker in a corner would look like a part of the page.
      svgShape("rect", ["x": x, "y": y, "width": imageWidth, "height": imageHeight], ["class": "image"])
      Plot.text(item.label, width: imageWidth + 8, x: x, y: y + imageHeight + 14, anchor: "start", style: "label")
      if !item.note.isEmpty {
        Plot.text(item.note, width: imageWidth + 8, x: x, y: y + imageHeight + 30, anchor: "start", style: "label")
      }
    }
  }
}

extension ImageGrid {
  /// Creates the panel of an image beside its heatmap.
  init(heatmapOf example: ExampleMap, title: String) throws {
    let label = example.prediction
    var items = try [
      Item(example.pixels, example.format, label: "original", description: title),
      Item(example.pixels, example.format, map: example.map, label: label, description: "predicted: \(label)"),
    ]
    if let map = example.occlusionMap {
      let label = example.occlusionLabel
      items.append(try Item(example.pixels, example.format, map: map, label: label, description: label))
    }
    self.init(title: title, format: example.format, items: items, columns: items.count)
    if columns == 3 { imageWidth = Self.imageWidthForThreeColumns }
  }
}

extension Panel {
  /// The legend of heatmaps, each of which is scaled to its own maximum.
  static var colorBar: Panel {
    let steps = 32
    return Plot(width: 180, height: 62).panel(
      title: "heatmap", description: "From 0 in black to the maximum in yellow."
    ) {
      for step in 0..<steps {
        let color = ColorMap.color(Float(step) / Float(steps - 1))
        svgShape("rect", ["x": 10 + 5 * Double(step), "y": 28, "width": 5.5, "height": 12], ["fill": color.css])
      }
      Plot.text("0", x: 10, y: 54, anchor: "start", style: "label")
      Plot.text("its maximum", x: 170, y: 54, anchor: "end", style: "label")
    }
  }
}
