import DashboardPage
import Images
import Kernels
import Masking

/// Renders the pages of the `MaskEditor`.
struct MaskPageRenderer {
  /// The number of samples, the example images with their mask outlines, that the page shows at a time.
  private static let samplesPerPage = 24

  private struct PageData: Encodable {
    struct Sample: Encodable {
      let label: String
      let imageDataURI: String
      let outline: String
    }

    let study: String
    let command: String
    let width: Int
    let height: Int

    /// Whether a server accepts clicks, as opposed to the saved copy of the page.
    let isServed: Bool

    /// Whether the masks mark objects, as opposed to regions that models must ignore.
    let marksObjects: Bool
    let clickCount: Int
    let samples: [Sample]
  }

  let splits: ImageSets
  let marksObjects: Bool
  let study: String
  let command: String

  /// The indices of all images in the order in which the pages show them, shuffled to mix classes and splits.
  let sampleOrder: [Int]

  var sampleCount: Int { min(Self.samplesPerPage, splits.imageCount) }

  /// Returns the indices of the images of a page among the images of all splits.
  func imageIndices(onPage page: Int) -> [Int] {
    (0..<sampleCount).map { sampleOrder[(page * Self.samplesPerPage + $0) % sampleOrder.count] }
  }

  /// Returns the SVG path of each sample's mask.
  func outlines(of masks: ObjectMasks, onPage page: Int) throws -> [String] {
    let images = imageIndices(onPage: page)
    var format = splits.training.format
    format.segments = [Segment(value: 1, name: "object", region: .inside)]
    let outlines = Threads.map(images.count) { index in
      Result { MaskOutline.path(try masks.mask(at: images[index]).map { $0 ? 1 : 0 }, format) }
    }
    return try outlines.map { try $0.get() }
  }

  func html(of masks: ObjectMasks, onPage page: Int, clickCount: Int, isServed: Bool) throws -> String {
    let format = splits.training.format
    let samples = try zip(imageIndices(onPage: page), outlines(of: masks, onPage: page)).map { index, outline in
      let image = splits.image(at: index)
      return PageData.Sample(
        label: ([image.className(of: 0)] + image.names).joined(separator: ": "),
        imageDataURI: try ImageRenderer.imageDataURI(image.bytes(of: 0), format), outline: outline)
    }
    let data = PageData(
      study: study, command: command, width: format.width, height: format.height,
      isServed: isServed, marksObjects: marksObjects, clickCount: clickCount, samples: samples)
    return try MaskPage.html(data: data)
  }
}
