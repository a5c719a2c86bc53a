/// Finds the image to which a mask belongs: by the name and, among images with the same name, by the folders.
struct MaskPairing {
  private typealias Words = [String]

  private let paths: [PathWords]
  private var imageFolders: Set<Words> = []

  /// The images by their normalized stem, `PathWords.key`. Thousands of patients may share one, such as `scan`.
  private let imagesByStem: [Words: [Int]]
  private var imagesByStemAndFolder: [Words: [Words: [Int]]] = [:]

  /// - Parameter images: the indices of the paths that are images.
  init(_ paths: [PathWords], images: [Int]) {
    self.paths = paths
    imagesByStem = Dictionary(grouping: images) { paths[$0].key }
    for index in images {
      for folder in paths[index].folderNames {
        imageFolders.insert(folder)
        imagesByStemAndFolder[paths[index].key, default: [:]][folder, default: []].append(index)
      }
    }
  }

  /// Returns the index of a mask's image, preferring the shallowest path; `nil` if there is none, or a tie.
  func image(ofMask index: Int) -> Int? {
    // `masks/cat/1.png` does not belong to `dog/1.png`, even if `cat/1.png` is missing.
    let requiredFolders = paths[index].folderNames.intersection(imageFolders)
    for stem in paths[index].candidateImageKeys {
      let candidates = images(stem: stem, inAll: requiredFolders)
      guard let minDepth = candidates.map({ paths[$0].foldersWithoutRoleWords.count }).min() else { continue }
      let shallowest = candidates.filter { paths[$0].foldersWithoutRoleWords.count == minDepth }
      return shallowest.count == 1 ? shallowest[0] : nil
    }
    return nil
  }

  /// Returns the images with a stem that are in all the folders. Only the folder with the fewest is searched.
  private func images(stem: Words, inAll folders: Set<Words>) -> [Int] {
    let imagesPerFolder = folders.map { imagesByStemAndFolder[stem]?[$0] ?? [] }
    let candidates = imagesPerFolder.min { $0.count < $1.count } ?? imagesByStem[stem, default: []]
    return candidates.filter { paths[$0].folderNames.isSuperset(of: folders) }
  }
}
