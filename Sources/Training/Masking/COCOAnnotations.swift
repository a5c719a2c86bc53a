import DatasetSources
import PixelProcessing

/// Masks in the format of the COCO dataset (Lin et al., 2014), which many tools read.
struct COCOAnnotations: Encodable {
  /// The pixels of an image that belong to the category.
  struct Region: Sendable {
    /// Lengths of alternating runs of pixels outside (the first) and inside the region, column by column.
    fileprivate var counts = [0]

    fileprivate var area = 0

    /// The bounding box: left, top, width and height.
    fileprivate let box: [Int]

    /// - Parameter mask: rows x columns.
    /// - Returns: `nil` if no pixel has the value.
    init?(_ value: UInt8, in mask: [UInt8], _ size: PixelSize) {
      let isMarked = (0...UInt8.max).map { $0 == value }
      guard let (rows, columns) = CropWindow.boundingBox(around: [mask], isInside: isMarked, width: size.columns)
      else { return nil }
      box = [columns.lowerBound, rows.lowerBound, columns.count, rows.count]
      for column in 0..<size.columns {
        for row in 0..<size.rows {
          let isInside = mask[row * size.columns + column] == value
          // Runs outside have even positions in `counts`.
          let isRunInside = counts.count.isMultiple(of: 2)
          if isInside != isRunInside { counts.append(0) }
          counts[counts.count - 1] += 1
          if isInside { area += 1 }
        }
      }
    }
  }

  private struct Image: Encodable {
    let id: Int
    let fileName: String
    let width: Int
    let height: Int
  }

  private struct Annotation: Encodable {
    struct Segmentation: Encodable {
      let size: [Int]
      let counts: [Int]
    }

    let id: Int
    let imageId: Int
    let categoryId: Int
    let segmentation: Segmentation
    let area: Int
    let bbox: [Int]

    /// Run lengths are only allowed for crowds.
    let iscrowd = 1
  }

  private struct Category: Encodable {
    let id: Int
    let name: String
  }

  private let categories: [Category]
  private var images: [Image] = []
  private var annotations: [Annotation] = []

  init(category name: String) {
    categories = [Category(id: 1, name: name)]
  }

  /// - Parameter region: `nil` if the image has none.
  mutating func add(_ file: String, _ size: PixelSize, region: Region?) {
    images.append(Image(id: images.count + 1, fileName: file, width: size.columns, height: size.rows))
    guard let region else { return }
    annotations.append(
      Annotation(
        id: annotations.count + 1, imageId: images.count, categoryId: categories[0].id,
        segmentation: .init(size: [size.rows, size.columns], counts: region.counts), area: region.area,
        bbox: region.box))
  }
}
