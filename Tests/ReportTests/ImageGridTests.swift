import Demos
import Foundation
import Images
import Report
import Testing

@Suite struct ImageGridTests {
  private func format(height: Int, width: Int) -> ImageFormat {
    ImageFormat(height: height, width: width, classes: ["a"], segments: ImageFormat.cardiac.segments)
  }

  @Test func `mask outline follows pixel edges`() {
    // A single pixel has a square outline.
    let labels: [UInt8] = [0, 0, 0, 0, 11, 15, 16, 0, 0]
    #expect(MaskOutline.path(labels, format(height: 3, width: 3)) == "M1 1h1M1 2h1M1 1v1M2 1v1")
    // A mask that covers the image is outlined by its border.
    #expect(MaskOutline.path([12, 13], format(height: 1, width: 2)) == "M0 0h2M0 1h2M0 0v1M2 0v1")
    #expect(MaskOutline.path([0, 15], format(height: 1, width: 2)) == "")
  }

  @Test func `fraction inside the mask ignores negative values`() throws {
    var example = ExampleMap(
      experiment: "e", arm: "a", trialID: "t", className: "NOR", format: format(height: 2, width: 2), pixels: [],
      mask: [11, 14, 15, 0],
      map: [1, 2, 1, 4])
    #expect(example.fractionInside == 3.0 / 8)
    example.map = [-5, 2, 2, .nan]
    #expect(example.fractionInside == 0.5)
    example.hasMask = false
    #expect(example.fractionInside == nil)
    example.hasMask = true
    example.map = [0, 0, 0, 0]
    #expect(example.fractionInside == nil)
    example.map = [1, 2, 1, 4]
    example.mask = [0, 0, 0, 0]
    #expect(example.fractionInside == nil)
  }

  @Test func `example images are sorted by class and have their masks`() {
    let dataset = ImageDataset(synthetic: .size, count: 24, seed: 3)
    let samples = ExampleMap.samples(of: dataset, experiment: "size", perClass: 2)
    #expect(samples.map(\.className) == ["NOR", "NOR", "DCM", "DCM", "HCM", "HCM", "ARV", "ARV"])
    for sample in samples {
      #expect(sample.pixels.count == ImageFormat.cardiac.pixelsPerImage)
      #expect(zip(sample.pixels, sample.mask).allSatisfy { $1 != 0 || $0 == 0 })
      let isInside = sample.format.membership(of: .inside)
      #expect(sample.mask.contains { isInside[Int($0)] })
    }
  }
}

@Suite struct ColorMapTests {
  @Test func `color map is clamped to the ends of inferno`() {
    #expect(ColorMap.color(0) == RGB(0x00, 0x00, 0x04))
    #expect(ColorMap.color(1) == RGB(0xFC, 0xFF, 0xA4))
    #expect(ColorMap.color(-3) == ColorMap.color(0))
    #expect(ColorMap.color(7) == ColorMap.color(1))
    #expect(ColorMap.color(.nan) == ColorMap.color(0))
    #expect(ColorMap.color(.infinity) == ColorMap.color(1))
  }

  @Test func `lightness increases, so that grayscale print keeps the order`() {
    let lightness = (0...100).map { step -> Double in
      let color = ColorMap.color(Float(step) / 100)
      let red = Double(color.red)
      let green = Double(color.green)
      let blue = Double(color.blue)
      return 0.2126 * red + 0.7152 * green + 0.0722 * blue
    }
    for (lower, higher) in zip(lightness, lightness.dropFirst()) {
      #expect(lower < higher)
    }
  }

  @Test func `CSS colors have six digits`() {
    #expect(RGB(0, 10, 255).css == "#000AFF")
  }
}

@Suite struct PaletteTests {
  /// Contrast ratio of two colors, 1 to 21 (Web Content Accessibility Guidelines 2.2).
  private func contrast(_ first: RGB, _ second: RGB) -> Double {
    func luminance(_ color: RGB) -> Double {
      let parts = [color.red, color.green, color.blue].map { channel -> Double in
        let value = Double(channel) / 255
        return value <= 0.04045 ? value / 12.92 : pow((value + 0.055) / 1.055, 2.4)
      }
      return 0.2126 * parts[0] + 0.7152 * parts[1] + 0.0722 * parts[2]
    }

    let a = luminance(first)
    let b = luminance(second)
    return (max(a, b) + 0.05) / (min(a, b) + 0.05)
  }

  @Test func `contrast matches the guidelines`() {
    #expect(abs(contrast(RGB(0, 0, 0), RGB(255, 255, 255)) - 21) < 1e-9)
    #expect(abs(contrast(RGB(0x76, 0x76, 0x76), RGB(255, 255, 255)) - 4.54) < 0.01)
  }

  @Test(arguments: [Palette.light, Palette.dark])
  func `text is readable on all backgrounds`(palette: Palette) {
    for ground in [palette.background, palette.surface, palette.warning, palette.highlight] {
      #expect(contrast(palette.text, ground) >= 4.5)
    }
    #expect(contrast(palette.secondaryText, palette.background) >= 4.5)
    #expect(contrast(palette.link, palette.background) >= 4.5)
  }

  @Test(arguments: [Palette.light, Palette.dark])
  func `markers are visible on the background`(palette: Palette) {
    #expect(palette.arms.count == Palette.light.arms.count)
    for color in palette.arms {
      #expect(contrast(color, palette.background) >= 3, "\(color.css)")
    }
  }
}
