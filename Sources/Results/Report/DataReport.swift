import Datasets
import Documents
import Files
import Foundation
import Images
import Statistics
import Studies

/// A page about the images that a study would train on, before training.
package struct DataReport: Sendable {
  package struct Item: Sendable {
    package var name: String
    package var source: ImageSource
    package var sets: ImageSets

    /// The results of the dataset's checks; `nil` for synthetic images.
    package var summary: DatasetSummary?

    /// The summaries of all labels of a multi-label dataset. Set only on the item for the dataset's first label, and
    /// otherwise empty.
    package var labels: [LabelSummary] = []

    package init(name: String, source: ImageSource, sets: ImageSets, summary: DatasetSummary?) {
      self.name = name
      self.source = source
      self.sets = sets
      self.summary = summary
    }
  }

  private let studyName: String
  private let items: [Item]

  package init(study: String, items: [Item]) {
    studyName = study
    self.items = items
  }

  private func html() throws -> String {
    let sections = try items.enumerated().flatMap { index, item in
      try item.sections(id: "data-\(index + 1)")
    }
    let imageCount = items.uniqued { $0.source.labelSet?.name ?? $0.name }.flatMap(\.sets.splits).reduce(0) {
      $0 + $1.images.count
    }
    return HTMLWriter.page(
      Document(
        title: "Images of \(studyName)", overline: "heatsweep data",
        subtitle: "\(imageCount.counted("image")) in \(items.count.counted("experiment")); before training",
        sections: sections))
  }

  private var table: String {
    let rows = items.flatMap { item in
      item.sets.splits.flatMap { split, images in
        (0..<images.count).map { index -> [String] in
          let fraction = images.hasMask[index] ? images.maskFraction(of: index) : nil
          return [item.name, split] + images.labels(of: index)
            + ["\(images.hasMask[index])", DataTable.number(fraction)]
        }
      }
    }
    let columns = ["experiment", "split", "image", "class", "file", "has_mask", "mask_fraction"]
    return DataTable(columns: columns, rows: rows).csv
  }

  /// Returns whether a directory has a file with the name of the table, but no page to which it could belong.
  package static func wouldReplaceForeignFile(in directory: URL) -> Bool {
    directory.appending(path: "images.csv").fileStatus != nil
      && directory.appending(path: "data.html").fileStatus == nil
  }

  /// Writes the page and the table into a directory, which is created if necessary. Returns the page's path.
  package func write(to directory: URL) throws -> URL {
    try directory.makeDirectory()
    try directory.writeFile("images.csv", text: table)
    return try directory.writeFile("data.html", text: html())
  }
}

extension ImageSets {
  var splits: [(name: String, images: ImageDataset)] { DatasetSplit.allCases.map { ($0.rawValue, self[$0]) } }
}

extension ImageDataset {
  func maskFraction(of index: Int) -> Double {
    Double(format.area(of: .inside, in: mask(of: index))) / Double(format.pixelsPerImage)
  }

  /// Returns the index, the class and the file name of an image, as texts.
  func labels(of index: Int) -> [String] {
    ["\(index)", className(of: index), names.isEmpty ? "" : names[index]]
  }
}

extension DataReport.Item {
  /// The maximum number of images per split. With a thousand classes, the page would take minutes to write.
  private static let maxImageCount = 120

  /// The number of images whose mean shows where the objects are.
  private static let maxAveragedCount = 200
  private static let maxAveragedClassCount = 11

  /// The maximum number of pairs of duplicates that are shown, which take up to 100 MB.
  private static let maxDuplicateCount = 500

  fileprivate func sections(id: String) throws -> [Section] {
    let figures =
      try [meanFigure(id: id), centerFigure(id: id)] + sets.splits.map { try figure($0.name, $0.images, id: id) }
      + [duplicateFigure(id: id)]
    var blocks: [Block] = [.paragraph(RichText(source.description.explanation)), .table(counts)] + figures.blocks
    if let summary {
      blocks.append(.details(summary: "Details: columns, sizes, properties and masks", [.preformatted(summary.text)]))
    }
    let imageSection = Section(id: id, title: "Experiment \(name)", blocks: blocks)
    let warnings = [summary?.unusableFiles.summary?.text].compactMap(\.self) + (summary?.warnings ?? []).map(\.text)
    let problems = Section(
      id: "\(id)-problems", title: "Warnings for experiment \(name)", style: .warning, blocks: [.list(warnings)])
    guard !labels.isEmpty else { return [problems, imageSection] }
    let table = Block.preformatted(LabelSummary.table(of: labels).description)
    return [Section(id: "\(id)-labels", title: "Images by label", blocks: [table]), problems, imageSection]
  }

  private var counts: Table {
    let classes = source.format.classes
    let numberTitles = classes + ["total", "without mask", "mask area"]
    let rows = sets.splits.map { name, images -> [RichText] in
      let fractions = (0..<images.count).filter { images.hasMask[$0] }.map { images.maskFraction(of: $0) }
      let classCounts = classes.indices.map { index in images.classIndices.count { $0 == index } }
      let counts = classCounts + [images.count, images.hasMask.count { !$0 }]
      let maskArea = NumberText.percent(try? median(fractions))
      let texts: [String] = [name] + counts.map { "\($0)" } + [maskArea]
      return texts.map { RichText($0) }
    }
    return Table(
      caption: "Number of images by split and class, and median fraction of the area inside the mask.",
      columns: [.text("split")] + numberTitles.map { .number($0) }, rows: rows)
  }

  /// Returns the mean training image of the first classes, and where these differ.
  private func meanFigure(id: String) throws -> Figure? {
    let images = sets.training
    let format = images.format
    let members = format.classes.indices.prefix(Self.maxAveragedClassCount).map { own in
      Array((0..<images.count).lazy.filter { images.classIndices[$0] == own }.prefix(Self.maxAveragedCount))
    }.filter { !$0.isEmpty }
    guard members.count > 1 else { return nil }
    let means = members.map(images.meanBytes)
    let differences = ImageRenderer.ranges(of: means, channels: format.channels)
    let largest = "difference, up to \(NumberText.percent(Double(differences.max() ?? 0) / 255))"
    let names = members.map { images.className(of: $0[0]) }
    let items =
      try zip(means, names).map { try ImageGrid.Item($0, format, label: $1, description: "mean of \($1)") }
      + [ImageGrid.Item(means[0].map { _ in 0 }, format, map: differences, label: largest, description: largest)]
    return Figure(
      name: "\(id)-means", title: "Mean images",
      caption: """
        The mean of up to \(Self.maxAveragedCount) training images of each class, and the largest difference between \
        the means. A difference outside of what is being classified can be a shortcut.
        """,
      panels: [
        ImageGrid(title: "mean images", format: format, items: items, columns: min(items.count, 6), imageWidth: 168)
          .panel,
        .colorBar,
      ],
      data: DataTable(columns: ["class", "images"], rows: zip(names, members).map { [$0, "\($1.count)"] }))
  }

  /// Returns the box of the center on the mean training image and on some examples; `nil` for other regions.
  private func centerFigure(id: String) throws -> Figure? {
    guard let box = source.region.centerBox, source.label == source.labelSet?.labels.first else { return nil }
    let images = sets.training
    let format = images.format

    func spread(_ count: Int) -> [Int] { (0..<count).map { $0 * images.count / count }.uniqued() }

    let averaged = spread(Self.maxAveragedCount)
    let examples = spread(5)
    let shown =
      [("mean image", images.meanBytes(of: averaged))]
      + examples.map { (images.className(of: $0), images.bytes(of: $0)) }
    let (rows, columns) = box.pixels(height: format.height, width: format.width)
    let items = try shown.map { label, pixels in
      var item = try ImageGrid.Item(pixels, format, label: label, description: label)
      item.outline = "M\(columns.lowerBound) \(rows.lowerBound)h\(columns.count)v\(rows.count)h-\(columns.count)z"
      return item
    }
    return Figure(
      name: "\(id)-center", title: "The center",
      caption: """
        The center on the mean of \(averaged.count) training images, and on some of them. It should contain what is \
        being classified. To move it, set region: {center: \(box.edges)} in data to other fractions of the image, for \
        the left, top, right and bottom edge.
        """,
      panels: [ImageGrid(title: "center and border", format: format, items: items, columns: 6, imageWidth: 168).panel],
      data: DataTable(columns: ["image", "class", "file"], rows: examples.map(images.labels(of:))))
  }

  /// Returns the pairs of duplicates side by side; `nil` if there are none.
  private func duplicateFigure(id: String) throws -> Figure? {
    // The labels of a dataset have the same images.
    guard let pairs = summary?.duplicates, !pairs.isEmpty, source.label == source.labelSet?.labels.first else {
      return nil
    }
    var places: [String: (images: ImageDataset, index: Int)] = [:]
    for images in sets.splits.map(\.images) + [sets.omitted] {
      for (index, name) in images.names.enumerated() { places[name] = (images, index) }
    }
    let leftOut = Set(sets.omitted.names)
    let panels = try pairs.prefix(Self.maxDuplicateCount).enumerated().map { number, pair in
      let items = try [pair.first, pair.second].compactMap { places[$0] }.map { images, index in
        try ImageGrid.Item(
          images.bytes(of: index), images.format, label: images.className(of: index), description: images.names[index])
      }
      let place = pair.isDivided ? "in two splits" : "in one split"
      let title = "\(number + 1): \(leftOut.contains(pair.second) ? "the second is left out" : place)"
      return ImageGrid(title: title, format: source.format, items: items).panel
    }
    let shown = pairs.count > panels.count ? "the first \(panels.count) of \(pairs.count) pairs" : "each pair"
    let rows = pairs.enumerated().map { ["\($0 + 1)", $1.first, $1.second, "\($1.isDivided)"] }
    return Figure(
      name: "\(id)-duplicates", title: "Duplicates",
      caption: """
        Images that are treated as copies, \(shown) side by side. The figure’s data has their files.
        """,
      panels: panels, data: DataTable(columns: ["pair", "first", "second", "in_two_splits"], rows: rows))
  }

  private func figure(_ split: String, _ images: ImageDataset, id: String) throws -> Figure? {
    let classes = images.format.classes.indices.prefix(Self.maxImageCount)
    let imagesPerClass = min(source.labelCount > 2 ? 2 : 6, Self.maxImageCount / classes.count)
    let subject = classes.count < images.format.classes.count ? "the first \(classes.count) classes" : "each class"
    let panels = try classes.compactMap { classIndex -> Panel? in
      let shown = (0..<images.count).filter { images.classIndices[$0] == classIndex }.prefix(imagesPerClass)
      guard !shown.isEmpty else { return nil }
      let items = try shown.map { index in
        try ImageGrid.Item(
          images.bytes(of: index), images.format, mask: images.mask(of: index),
          label: images.hasMask[index] ? NumberText.percent(images.maskFraction(of: index)) : "no mask",
          description: images.names.isEmpty ? "image \(index)" : images.names[index])
      }
      return ImageGrid(
        title: images.format.classes[classIndex], format: images.format, items: items, columns: 3,
        imageWidth: ImageGrid.imageWidthForThreeColumns
      ).panel
    }
    guard !panels.isEmpty else { return nil }
    return Figure(
      name: "\(id)-\(split)", title: "Images, \(split)",
      caption: """
        First \(split) images of \(subject) after preprocessing, with the mask’s outline in white and its fraction of \
        the area.
        """,
      panels: panels,
      data: DataTable(
        columns: ["image", "class", "file"],
        rows: (0..<images.count).map(images.labels(of:))))
  }
}
