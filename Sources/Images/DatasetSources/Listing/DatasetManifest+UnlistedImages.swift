import Documents
import Foundation

extension DatasetManifest {
  /// Adds a note about the images below the dataset's root that are in no searched folder, such as the unlabeled images
  /// in the folder `test` of a Kaggle competition.
  package mutating func countImagesInOtherFolders(of settings: DatasetSettings) {
    guard let root = settings.source.layout?.rootFolder.url.standardizedFileURL else { return }
    let all = (try? FileTree(below: root, skipsUnreadable: true).inputFiles) ?? []
    let files = entries.flatMap { $0.pixels.files + ($0.mask?.urls ?? []) }
    let known = Set((searchedFolders + [settings.maskFolder].compactMap(\.self)).map(\.withTrailingSlash))
    let used = Set(files.map(\.path.parentFolder))
    let others = all.filter(ImageFileName.isVisibleImage).filter {
      let path = root.path.withTrailingSlash + $0
      return !used.contains(path.parentFolder) && !known.contains(where: path.hasPrefix)
    }
    notes.add(.unused, "Images in other folders are not part of the dataset", files: others)
  }

  /// Adds a note about the images that are neither listed nor masks, below the innermost folder that has all listed
  /// ones. If that folder is above the dataset, it may be as large as `/`, so that only their own are searched.
  package mutating func countUnlistedImages(of listing: ImageListing) {
    guard listing.layout.isTableOnly else { return }
    let root = listing.layout.rootFolder.url.path
    let masks = entries.flatMap { $0.mask?.urls ?? [] }
    let images = entries.flatMap(\.pixels.files).map(\.path)
    let folders = Set(images.map(\.parentFolder.withTrailingSlash)).sorted()
    var common = (folders.first ?? "").withoutTrailingSlash
    while !common.isEmpty, !folders.allSatisfy({ $0.hasPrefix(common.withTrailingSlash) }) {
      common = common.parentFolder
    }
    let prefix = common.withTrailingSlash
    let isAboveRoot = root.withoutTrailingSlash.parentFolder.withTrailingSlash.hasPrefix(prefix)
    searchedFolders = isAboveRoot ? folders : [prefix]
    var all: [String] = []
    do {
      for folder in searchedFolders {
        let files = try FileTree(below: URL(filePath: folder), skipsUnreadable: true).inputFiles
        all += files.filter(ImageFileName.isVisibleImage).map { folder.dropFirst(prefix.count) + $0 }
      }
    } catch {
      notes.warn("Images that have no row in the table were not counted: \(error)")
      return
    }
    let listed = Set(images + masks.map(\.path))
    let ofMasks = listing.foldersOfMasks.map { root.withTrailingSlash + $0 }
    let unlisted = all.uniqued().filter {
      !listed.contains(prefix + $0) && !ofMasks.contains(where: (prefix + $0).hasPrefix)
    }
    notes.add(unlisted: unlisted, isSample: missingFiles.isEmpty)
  }
}
