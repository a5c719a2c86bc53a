import CImageFormats
import Documents
import Foundation

/// What the pages of a TIFF file are, according to the description that ImageJ, OME-TIFF or tifffile has written.
struct TIFFLayout {
  /// Consecutive pages of an image. Positions and sizes are those of channels, slices and time points.
  private struct Run {
    var sizes: [Int]

    /// The letters of the axes, from the one that changes fastest.
    var order: String

    var series = 0
    var first = [0, 0, 0]
    var page = 0

    /// The number of pages; `nil` for the whole image.
    var count: Int?
  }

  /// The pages of the channels of each slice, by volume.
  let volumes: [[[Int]]]

  let hasChannels: Bool

  /// Fails if the file does not say what its pages are. They are then the slices of a volume.
  init?(_ bytes: FileBytes) throws(ImageFileError) {
    var frames = UInt32(0)
    var samples = UInt16(1)
    let text = bytes.data.withUnsafeBytes {
      heatsweep_tiff_describe($0.bindMemory(to: UInt8.self).baseAddress, $0.count, &frames, &samples)
    }
    guard let text else { return nil }
    defer { free(text) }
    let pageCount = Int(frames)
    let description = String(cString: text)
    let runs = try Self.runs(in: description, bytes, pageCount: pageCount, samples: Int(samples))
    var places: [[Int]] = []
    for run in runs.sorted(by: { $0.page < $1.page }) where places.count <= pageCount {
      let sizes = [run.sizes[0] / Int(samples), run.sizes[1], run.sizes[2]].map { max($0, 1) }
      let axes = (run.order.uppercased() + "CZT").compactMap(Array("CZT").firstIndex).uniqued()
      let start = axes.reversed().reduce(0) { $0 * sizes[$1] + run.first[$1] }
      for var rest in start..<start + min(run.count ?? sizes.reduce(1, *), pageCount + 1) {
        var place = [0, 0, 0, run.series]
        for axis in axes { (rest, place[axis]) = rest.quotientAndRemainder(dividingBy: sizes[axis]) }
        places.append(place)
      }
    }

    /// Groups pages by some axes, of which the first changes slowest.
    func groups(_ pages: [Int], by axes: [Int]) -> [[Int]] {
      let groups = Dictionary(grouping: pages) { page in axes.map { places[page][$0] } }
      return groups.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
    }

    // Like the frames of a video, the time points of a single slice stay together.
    let all = Array(places.indices)
    volumes = groups(all, by: groups(all, by: [1]).count > 1 ? [3, 2] : [3]).map { volume in
      groups(volume, by: [2, 1]).map { $0.sorted { places[$0][0] < places[$1][0] } }
    }
    // The other channels of an OME-TIFF image may be in other files.
    let channels = Set(places.map { $0[0] }).sorted()
    let stated = runs.map { $0.sizes[0] }.max() ?? 1
    let found = "\(TIFF.problem)its header states \(stated) channels"
    let other = "If they are slices, say so: with Fiji's Stack to Hyperstack, or tifffile's `axes`"
    guard places.count == pageCount, volumes.joined().allSatisfy({ $0.map { places[$0][0] } == channels }) else {
      // Programs that extract or append a page keep the description. ImageJ's channels are never the colors of a page.
      if stated <= (description.hasPrefix("ImageJ=") ? 1 : samples) || pageCount == 1 { return nil }
      throw bytes.unsupported("\(found), which do not fit its \(pageCount) pages. Save each series again. \(other)")
    }
    guard channels.count <= (samples == 1 ? 3 : 1) else {
      throw bytes.unsupported("\(found), and at most 3 can be used. Choose them with Fiji's Arrange Channels. \(other)")
    }
    hasChannels = channels.count > 1 || (samples > 1 && stated > 1)
  }

  private static func runs(
    in text: String, _ bytes: FileBytes, pageCount: Int, samples: Int
  ) throws(ImageFileError) -> [Run] {
    if text.hasPrefix("ImageJ=") {
      func value(_ key: String) -> String? {
        text.split(whereSeparator: \.isNewline).first { $0.hasPrefix(key + "=") }.map {
          "\($0.dropFirst(key.count + 1))"
        }
      }

      let sizes = ["channels", "slices", "frames"].map { number(value($0)) ?? 1 }
      // ImageJ lists only the first page of a stack above 4 GB. Bio-Formats counts the colors of a page as images.
      if pageCount == 1, let count = number(value("images")), count > (sizes[0] == samples ? samples : 1) {
        throw bytes.unsupported("\(TIFF.problem)expected \(count) images, found only the first one")
      }
      return [Run(sizes: sizes, order: value("order").flatMap { $0.count == 3 ? $0 : nil } ?? "")]
    }
    if let array = try? JSONDecoder().decode(ShapedArray.self, from: Data(text.utf8)) {
      if let problem = array.problem(samples: samples) { throw bytes.unsupported(TIFF.problem + problem) }
      let sizes = "CZT".map { axis in zip(array.axes, array.shape).first { $0.0 == axis }.map { "\($0.1)" } }
      return [Run(sizes: sizes.map { number($0) ?? 1 }, order: String(array.axes.reversed()))]
    }
    guard text.suffix(10).contains("OME>") else { return [] }
    guard let root = try? XMLTree(parsing: Data(text.utf8), file: bytes.file) else {
      if pageCount == 1 || text.contains("SizeC=\"1\"") { return [] }
      throw bytes.failure("\(TIFF.problem)its OME header, which tells channels from slices, is no valid XML")
    }
    guard root["BinaryOnly"] == nil || pageCount == 1 else {
      throw bytes.unsupported(
        "\(TIFF.problem)another file says what its pages are; save the image as one OME-TIFF file")
    }
    let blocks = root.children.compactMap { $0["Pixels"] }.enumerated().flatMap { series, pixels in
      let blocks = pixels.children.filter { $0.name == "TiffData" }
      // Without blocks, their defaults apply.
      return (blocks.isEmpty ? [pixels] : blocks).map { (series: series, pixels: pixels, data: $0) }
    }
    // Each file of a set describes the pages of all.
    let isSet = Set(blocks.compactMap { $0.data.text("UUID") }).count > 1
    let name = URL(filePath: bytes.file).lastPathComponent
    return blocks.compactMap { series, pixels, data in
      let isOwn = [nil, root.text("UUID")].contains(data.text("UUID")) || data["UUID"]?.text("FileName") == name
      guard isOwn || !isSet else { return nil }
      return Run(
        sizes: "CZT".map { number(pixels.text("Size\($0)")) ?? 1 }, order: pixels.text("DimensionOrder") ?? "",
        series: series, first: "CZT".map { number(data.text("First\($0)")) ?? 0 }, page: number(data.text("IFD")) ?? 0,
        count: number(data.text("PlaneCount")) ?? data["IFD"].map { _ in 1 })
    }
  }

  /// The limit keeps the product of three numbers from overflowing.
  private static func number(_ text: String?) -> Int? {
    text.flatMap { UInt($0) }.map { Int(min($0, 1 << 20)) }
  }

  private struct ShapedArray: Decodable {
    let axes: String
    let shape: [Int]
    let truncated: Bool?

    /// Returns the reason why the pages do not hold the array as an image.
    func problem(samples: Int) -> String? {
      if truncated == true { return "it lists only its first page; save it without `truncate`" }
      // By default, tifffile stores any axis of 3 or 4 before the rows as colors and alpha.
      let axis = axes.hasSuffix("YX") ? axes.dropLast(2).last : nil
      guard samples > 1, axis == "Z" || axis == "T" || axis == "C" && samples == 4 else { return nil }
      return "its \(samples) slices or channels are stored as colors; save it with `photometric='minisblack'`"
    }
  }
}
