import Downloads
import Files
import Foundation
import Logging
import Networks
import Studies
import Terminal

/// Downloads pretrained weights from the Hugging Face Hub, or from the mirror that the environment variable
/// `HF_ENDPOINT` names. Files in Hugging Face's cache are copied instead.
package enum WeightsDownload {
  /// Downloads the weights that a study file names, except for local files and earlier downloads.
  static func fetchMissing(for file: StudyFile) throws {
    let names = file.unresolved.experiments.flatMap(\.alternatives).compactMap { $0.weights?.path }
    try fetchMissing(names.filter { !FileManager.default.fileExists(atPath: file.directory.appending(path: $0).path) })
  }

  /// - Parameter names: the names of weights. Names that are not repository IDs are ignored.
  static func fetchMissing(_ names: [String]) throws {
    for name in Set(names).sorted() {
      guard let weights = HubWeights(repository: name), !weights.isDownloaded else { continue }
      do {
        try fetch(weights)
        Logger.console.info("stored the pretrained weights \(name) in \(weights.directory.path)")
      } catch {
        throw HeatsweepError(
          """
          \(error). To bring the weights from another machine, run 'heatsweep fetch \(name)' there, copy the \
          printed folder, and run 'heatsweep fetch \(name) --from FOLDER' here. To train without them, from \
          random weights, add '--model compact' for a folder of images, or remove `weights` from the study
          """)
      }
    }
  }

  /// - Parameter folder: a folder with the files, or a copy of Hugging Face's cache; `nil` to look in this machine's
  ///   cache, and to download what it lacks.
  package static func fetch(_ weights: HubWeights, from folder: String? = nil) throws {
    let environment = ProcessInfo.processInfo.environment
    // The user's folder may be a Hugging Face cache, in which a snapshot is the folder of one revision's files.
    let userFolder = folder.map { URL(filePath: $0) }
    let cache = userFolder.map(HubCache.init(directory:)) ?? HubCache(environment: environment)
    let localFolder = cache.snapshot(of: weights) ?? userFolder
    let isOffline = ["1", "on", "true", "yes"].contains(environment["HF_HUB_OFFLINE", default: ""].lowercased())
    let endpoint = environment["HF_ENDPOINT"].flatMap { $0.isEmpty ? nil : $0 } ?? "https://huggingface.co"
    do {
      try weights.fetch { file, target in
        // A file that the user's folder lacks is an error; one that this machine's cache lacks is downloaded.
        if let source = localFolder?.appending(path: file),
          userFolder != nil || FileManager.default.fileExists(atPath: source.path)
        {
          // The cache consists of relative links, whose copies would dangle, so the contents are copied.
          let contents = try Data(mapping: open(source.path, O_RDONLY | O_CLOEXEC), path: source.path)
          try DurableFile.write(contents, to: target.path)
        } else if isOffline {
          throw HeatsweepError(
            "\(cache.directory.path) has no \(file) of \(weights.repository); to download it, unset HF_HUB_OFFLINE")
        } else {
          try downloadShowingProgress("\(endpoint)/\(weights.repository)/resolve/main/\(file)", to: target)
        }
      }
    } catch let error as WeightsError {
      throw HeatsweepError(error.description)
    }
  }
}

/// Downloads a file, and shows the progress on standard error.
func downloadShowingProgress(_ address: String, to target: URL) throws {
  let progress = ProgressLine()
  defer { progress.update(nil) }
  let download = FileDownload(from: address) { progress.update("Downloading \(address): \($0 / 1_000_000) MB") }
  do throws(DownloadError) {
    try download.write(to: target)
  } catch {
    throw HeatsweepError("cannot download \(address) (\(error)); check the name and the connection")
  }
}
