/// Finds the image to which a mask belongs: by the name and, among images with the same name, by the folders.
struct MaskPairing {
  private typealias Words = [String]

  private let paths: [PathWords]
  private var imageFolders: Set<Words> = []

  /// The images by `PathWords.key` and then by folder (`nil` for any), since thousands of patients may share a key.
  private var imagesByKey: [Words: [Words?: [Int]]] = [:]

  /// - Parameter images: the indices of the paths that are images.
  init(_ paths: [PathWords], images: [Int]) {
    self.paths = paths
    for index in images {
      let folders = paths[index].folderKeys
      imageFolders.formUnion(folders)
      for folder in [nil] + Array(folders) {
        imagesByKey[paths[index].key, default: [:]][folder, default: []].append(index)
      }
    }
  }

  /// Returns the index of a mask's image, preferring the shallowest path; `nil` if there is none, or a tie.
  func image(ofMask index: Int) -> Int? {
    // `masks/cat/1.png` does not belong to `dog/1.png`, even if `cat/1.png` is missing.
    let required = paths[index].folderKeys.intersection(imageFolders)
    for key in paths[index].candidateImageKeys {
      let candidates = images(key: key, inAll: required)
      guard let minDepth = candidates.map({ paths[$0].identifyingFolders.count }).min() else { continue }
      let shallowest = candidates.filter { paths[$0].identifyingFolders.count == minDepth }
      return shallowest.count == 1 ? shallowest[0] : nil
    }
    return nil
  }

  private func images(key: Words, inAll folders: Set<Words>) -> [Int] {
    let lists = ([nil] + Array(folders)).map { imagesByKey[key]?[$0] ?? [] }
    let shortest = lists.min { $0.count < $1.count } ?? []
    return shortest.filter { paths[$0].folderKeys.isSuperset(of: folders) }
  }
}
