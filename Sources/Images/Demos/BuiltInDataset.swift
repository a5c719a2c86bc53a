import DatasetSources
import Files
import Foundation
import Images

/// A dataset that the program knows by name and can download: 28 x 28 gray images of ten classes, in four IDX files.
package struct BuiltInDataset: Sendable {
  package enum File: String, CaseIterable, Sendable {
    case trainingImages = "train-images-idx3-ubyte"
    case trainingLabels = "train-labels-idx1-ubyte"
    case testImages = "t10k-images-idx3-ubyte"
    case testLabels = "t10k-labels-idx1-ubyte"
  }

  package let name: String

  /// The names of the classes, in the order of the labels.
  package let classes: [String]

  /// Base URLs of the gzip-compressed files, with a trailing slash.
  package let mirrors: [String]

  package let debianPackage: String?

  /// The SHA-256 of each decompressed file.
  private let digests: [File: String]

  package static let all = [
    // Xiao et al. (2017).
    BuiltInDataset(
      name: "fashion-mnist",
      classes: ["t-shirt", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot"],
      mirrors: ["http://fashion-mnist.s3-website.eu-central-1.amazonaws.com/"], debianPackage: "dataset-fashion-mnist",
      digests: [
        .trainingImages: "c59f468a2f672dc815687fe0f83887768d799fd8a3f3276145d20f83aa44d888",
        .trainingLabels: "bad3541b69d912435c50bb6ba87bec294ff4f6a2e1246121d8633921760443d9",
        .testImages: "5b4141f0afbad91edebe8549f8fcffe087ea10ca49f1dbef5c9a5cd8815ce37b",
        .testLabels: "0402a96d92fd2663957122ceb108a494c5af83dab82d92729df917d7dec38c34",
      ]),
    // LeCun et al. (1998).
    BuiltInDataset(
      name: "mnist", classes: (0..<10).map(String.init),
      mirrors: [
        "https://storage.googleapis.com/cvdf-datasets/mnist/", "https://ossci-datasets.s3.amazonaws.com/mnist/",
      ], debianPackage: nil,
      digests: [
        .trainingImages: "ba891046e6505d7aadcbbe25680a0738ad16aec93bde7f9b65e87a2fc25776db",
        .trainingLabels: "65a50cbbf4e906d70832878ad85ccda5333a97f0f4c3dd2ef09a8a9eef7101c5",
        .testImages: "0fa7898d509279e482958e8ce81c8e77db3f2f8254e26661ceb7762c4d494ce7",
        .testLabels: "ff7bcfd416de33731a308c3f266cc351222c34898ecbeaf847f06e48f7ec33f2",
      ]),
  ]

  package var downloadFolder: URL { UserDirectory.data.appending(path: name) }

  private var debianFolder: URL? { debianPackage.map { _ in URL(filePath: "/usr/share/datasets/\(name)") } }

  /// The first folder with all files, downloaded or from the Debian package; `nil` if no folder is complete.
  package var installedFolder: URL? {
    [downloadFolder, debianFolder].compactMap(\.self).first { folder in
      File.allCases.allSatisfy { (try? Self.path(of: $0, in: folder)) != nil }
    }
  }

  /// The path of a file in a folder, compressed or not.
  static func path(of file: File, in folder: URL) throws -> URL {
    let path = [".gz", ""].map { folder.appending(path: file.rawValue + $0) }
      .first { FileManager.default.fileExists(atPath: $0.path) }
    guard let path else { throw DatasetError(folder.path, "missing file \(file.rawValue) or \(file.rawValue).gz") }
    return path
  }

  /// Copies the files to the download folder after checking their digests.
  package func install(from folder: URL) throws {
    for file in File.allCases {
      try install(file, from: try Self.path(of: file, in: folder))
    }
  }

  private func install(_ file: File, from path: URL) throws {
    let array = try withErrorLocation(path.path) { try IDXArray(contentsOf: path) }
    // The published digests include the IDX header: two zeros, 8 for bytes, the number of axes and their sizes.
    var header: [UInt8] = [0, 0, 8, UInt8(array.shape.count)]
    for size in array.shape {
      withUnsafeBytes(of: UInt32(truncatingIfNeeded: size).bigEndian) { header += $0 }
    }
    let digest = sha256([header, Array(array.bytes)])
    guard digest == digests[file] else {
      throw DatasetError(
        path.path,
        "not the published \(file.rawValue) of \(name): expected SHA-256 \(digests[file] ?? ""), found \(digest)")
    }
    try FileManager.default.createDirectory(at: downloadFolder, withIntermediateDirectories: true)
    let isCompressed = path.pathExtension == "gz"
    let target = downloadFolder.appending(path: file.rawValue + (isCompressed ? ".gz" : ""))
    try DurableFile.write(try Data(contentsOf: path), to: target.path)
  }
}

extension BuiltInDataset {
  package init?(named name: String) {
    guard let dataset = Self.all.first(where: { $0.name == name }) else { return nil }
    self = dataset
  }
}
