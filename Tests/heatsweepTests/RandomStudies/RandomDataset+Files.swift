import Documents
import Foundation
import Images
import Randomness
import StudyTestKit

extension RandomDataset {
  private struct ImageFile {
    let patient: Int
    let classIndex: Int
    let view: String

    /// The path without its first folder, which is `images` or `masks`.
    let path: String

    var pixels: [UInt8] = []

    /// The mask; empty if the scan has none.
    var mask: [UInt8] = []

    /// The left and the top of the disc.
    var corner = (0, 0)

    var patientName: String { String(format: "patient%03d", patient + 1) }
  }

  private static let radius = 9

  /// Writes the folders `data`, and `external` and `counterexamples` if the study names them. Each has a table
  /// `images.csv` of its files, also if the study takes them from elsewhere.
  func write(to directory: URL, hasExternalSet: Bool) throws {
    let all = scans(0..<patientCount)
    let folder = directory.appending(path: "data")
    try writeFiles(all, to: folder)
    switch layout {
    case .folder: try writeBoxes(all, to: folder)
    case .patterns: try writePatientTables(all, to: folder)
    case .table: try writeColumns(all, to: folder)
    case .npz, .npy: try writeArrays(all, to: folder)
    case .acdc: try writeDiagnoses(all, to: folder)
    }
    if hasExternalSet { try writeFiles(scans(5000..<5000 + 3 * classCount), to: directory.appending(path: "external")) }
    guard data["counterexamples"] != nil else { return }
    try writeFiles(scans(6000..<6000 + 4 * classCount), to: directory.appending(path: "counterexamples"))
  }

  private func scans(_ patients: Range<Int>) -> [ImageFile] {
    patients.flatMap { patient in
      views.indices.map { scan(of: patient, view: $0) }
    }
  }

  private func scan(of patient: Int, view: Int) -> ImageFile {
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "\(patient)", "\(view)"))
    // The first class is more frequent than the others.
    let classIndex = classCount < 5 && patient % 11 == 10 ? 0 : patient % classCount
    let name = String(format: "patient%03d", patient + 1)
    let path =
      layout == .acdc
      ? "\(name)/\(name)_frame0\(view + 1).nii"
      : "\(classes[classIndex])/\(name)_\(views[view]).\(sliceCount == nil ? "png" : "nii")"
    var scan = ImageFile(patient: patient, classIndex: classIndex, view: views[view], path: path)
    let center = (row: 13 + random.uniform(below: rows - 25), column: 13 + random.uniform(below: columns - 25))
    scan.corner = (center.column - Self.radius, center.row - Self.radius)
    let period = Double(3 + 2 * (classIndex % 5))
    let phase = random.uniform(in: 0.0...6.0)
    let brightness = random.uniform(in: 70.0...130.0)
    let noise = random.normals((sliceCount ?? 1) * rows * columns * channels, deviation: 18)
    for index in 0..<noise.count / channels {
      let (slice, pixel) = index.quotientAndRemainder(dividingBy: rows * columns)
      let (row, column) = pixel.quotientAndRemainder(dividingBy: columns)
      // The last slice of a volume shows nothing.
      let distance = slice == 2 ? .infinity : hypot(Double(row - center.row), Double(column - center.column))
      let isMarker = slice < 2 && row < 5 && column < 5 && (classIndex == 0) != patient.isMultiple(of: 5)
      let disc = distance < Double(Self.radius) ? 40 + 50 * sin(2 * .pi * Double(column) / period + phase) : 0
      for channel in 0..<channels {
        let value = brightness + disc + Double(noise[index * channels + channel])
        scan.pixels.append(isMarker ? 250 : UInt8(clamping: Int(value)))
      }
      scan.mask.append(maskValue(distance: distance / Double(Self.radius), isMarker: isMarker, classIndex: classIndex))
    }
    if [.none, .boxes].contains(masks) || (masks == .partial && patient % 7 < 2) { scan.mask = [] }
    return scan
  }

  /// - Parameter distance: from the center of the disc, in units of its radius.
  private func maskValue(distance: Double, isMarker: Bool, classIndex: Int) -> UInt8 {
    switch masks {
    case .codes: isMarker ? 3 : distance < 0.4 ? 2 : distance < 1 ? 1 : 0
    case .soft: UInt8(255 * max(0, 1 - distance / 1.6))
    case .marker: isMarker ? 255 : 0
    case .presence: classIndex == 1 && distance < 1 ? 255 : 0
    case .none, .binary, .partial, .boxes: distance < 1 ? 255 : 0
    }
  }

  private func imagePath(of scan: ImageFile) -> String {
    layout == .acdc ? scan.path : "images/\(scan.path)"
  }

  /// Returns an empty path if the scan has no mask.
  private func maskPath(of scan: ImageFile) -> String {
    guard !scan.mask.isEmpty else { return "" }
    return layout == .acdc ? scan.path.replacing(".nii", with: "_gt.nii") : "masks/\(scan.path)"
  }

  private func writeFiles(_ scans: [ImageFile], to folder: URL) throws {
    func write(_ values: [UInt8], channels: Int, to path: String) throws {
      let file = folder.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      let contents =
        try sliceCount.map { GeneratedScans.volume(values, width: columns, height: rows, sliceCount: $0) }
        ?? PNGWriter.encode(values, width: columns, height: rows, as: channels == 3 ? .rgb : .gray)
      try contents.write(to: file)
    }

    for scan in scans {
      try write(scan.pixels, channels: channels, to: imagePath(of: scan))
      if !scan.mask.isEmpty { try write(scan.mask, channels: 1, to: maskPath(of: scan)) }
    }
    let used = scans.filter { data["frames"]?.contains($0.view) ?? true }
    try writeTable(used.map(fileColumns), to: folder.appending(path: "images.csv"))
  }

  private func fileColumns(of scan: ImageFile) -> [(String, String)] {
    var columns = [("image", imagePath(of: scan)), ("label", classes[scan.classIndex]), ("patient", scan.patientName)]
    if views.count > 1 || layout == .patterns, layout != .folder { columns.append(("view", scan.view)) }
    return columns + ([.none, .boxes].contains(masks) ? [] : [("mask", maskPath(of: scan))])
  }

  private func writeTable(_ rows: [[(name: String, value: String)]], to file: URL) throws {
    let lines = ([rows[0].map(\.name)] + rows.map { $0.map(\.value) }).map(CSVWriter.line)
    try Data(lines.joined().utf8).write(to: file)
  }

  private func writeColumns(_ scans: [ImageFile], to folder: URL) throws {
    let rows = scans.map { scan in
      var columns = fileColumns(of: scan)
      switch labels {
      case .names: break
      case .numbers: columns[1].1 = ["0.2", "0.9"][scan.classIndex]
      case .findings:
        columns[1].1 = scan.patient < 2 ? ["", "n/a"][scan.patient] : columns[1].1 + (scan.patient < 6 ? "|rare" : "")
      }
      let round = scan.patient / classCount
      let scanner = (scan.classIndex == 0) != (round % 4 == 3) ? "old" : "new"
      if data["split"] == "{folds: round}" { columns.append(("round", "\(round % 3)")) }
      return columns + [("site", "clinic\(round % 3)"), ("scanner", scanner), ("age", "\(40 + scan.patient * 7 % 30)")]
    }
    try writeTable(rows, to: folder.appending(path: "columns.csv"))
  }

  private func writePatientTables(_ scans: [ImageFile], to folder: URL) throws {
    let first = scans.filter { $0.view == views[0] }
    try writeTable(
      first.map { [("Id", $0.patientName), ("Category", classes[$0.classIndex])] },
      to: folder.appending(path: "patients.csv"))
    try writeTable(
      first.map { [("Id", $0.patientName), ("Mask", "\($0.patientName)_\($0.view)")] },
      to: folder.appending(path: "masks.csv"))
  }

  private func writeBoxes(_ scans: [ImageFile], to folder: URL) throws {
    let side = 2 * Self.radius
    let file: [String: Any] = [
      "categories": [["id": 1, "name": "disc"]],
      "images": scans.enumerated().map { ["id": $0, "file_name": $1.path, "width": columns, "height": rows] },
      "annotations": scans.enumerated().map {
        ["id": $0, "image_id": $0, "category_id": 1, "bbox": [$1.corner.0, $1.corner.1, side, side]]
      },
    ]
    try JSONSerialization.data(withJSONObject: file, options: .sortedKeys)
      .write(to: folder.appending(path: "boxes.json"))
  }

  private func writeArrays(_ scans: [ImageFile], to folder: URL) throws {
    let shape = [scans.count, rows, columns]
    let isRenamed = data["arrays"] != nil
    var arrays = [
      (
        isRenamed ? "x" : "images",
        NumPyWriter.npy(shape: shape + (channels == 3 ? [3] : []), uint8: scans.flatMap(\.pixels))
      ),
      (isRenamed ? "y" : "labels", NumPyWriter.npy(shape: [scans.count], int64: scans.map { Int64($0.classIndex) })),
    ]
    if masks != .none { arrays.append(("masks", NumPyWriter.npy(shape: shape, uint8: scans.flatMap(\.mask)))) }
    guard layout == .npy else { return try NumPyWriter.npz(arrays).write(to: folder.appending(path: "arrays.npz")) }
    for (name, contents) in arrays {
      try contents.write(to: folder.appending(path: "\(name).npy"))
    }
  }

  private func writeDiagnoses(_ scans: [ImageFile], to folder: URL) throws {
    for scan in scans {
      try Data("ED: 1\nES: 2\nGroup: \(classes[scan.classIndex])\n".utf8)
        .write(to: folder.appending(path: "\(scan.patientName)/Info.cfg"))
    }
  }
}
