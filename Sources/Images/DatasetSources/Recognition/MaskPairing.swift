/// Finds the image to which a mask belongs: by the name and, among images with the same name, by the folders.
struct MaskPairing {
  private struct KeyInFolder: Hashable {
    var key: [String]

    /// The words of a folder in the path; `nil` for all folders.
    var folder: [String]?
  }

  private let paths: [PathWords]

  /// The images by `PathWords.key` and folder. The key alone is slow if thousands of patients share a file name.
  private var images: [KeyInFolder: [Int]] = [:]

  private var imageFolders: Set<[String]> = []

  /// - Parameter images: the indices of the paths that are images.
  init(_ paths: [PathWords], images: some Sequence<Int>) {
    self.paths = paths
    for index in images {
      let path = paths[index]
      self.images[KeyInFolder(key: path.key, folder: nil), default: []].append(index)
      for folder in path.folderKeys {
        self.images[KeyInFolder(key: path.key, folder: folder), default: []].append(index)
        imageFolders.insert(folder)
      }
    }
  }

  /// Returns the index of a mask's image; `nil` if there is none, or if several fit equally well.
  func image(ofMask index: Int) -> Int? {
    // `masks/cat/1.png` does not belong to `dog/1.png`, even if `cat/1.png` is missing.
    let required = paths[index].folderKeys.intersection(imageFolders)
    for key in paths[index].candidateImageKeys {
      let candidates = images(key: key, inAll: required)
      guard let minDepth = candidates.map({ paths[$0].identifyingFolders.count }).min() else { continue }
      let nearest = candidates.filter { paths[$0].identifyingFolders.count == minDepth }
      return nearest.count == 1 ? nearest[0] : nil
    }
    return nil
  }

  private func images(key: [String], inAll folders: Set<[String]>) -> [Int] {
    let lists = ([nil] + Array(folders)).map { images[KeyInFolder(key: key, folder: $0)] ?? [] }
    let shortest = lists.min { $0.count < $1.count } ?? []
    return shortest.filter { paths[$0].folderKeys.isSuperset(of: folders) }
  }
}
