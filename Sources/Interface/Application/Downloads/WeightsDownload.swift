import Downloads
import Files
import Foundation
import Logging
import Masking
import Networks
import Studies
import Terminal

/// Downloads pretrained weights from the Hugging Face Hub, or from the mirror that the environment variable
/// `HF_ENDPOINT` names. Files in Hugging Face's cache are copied instead.
package enum WeightsDownload {
  /// Downloads the models and weights that a study file names, except for local files and earlier downloads.
  static func fetchMissing(for file: StudyFile) throws {
    try fetchMissingModels(file.outline.models, relativeTo: file.directory)
    try fetchMissing(file.outline.weights.filter { !exists($0, relativeTo: file.directory) })
  }

  /// Downloads or exports some `PretrainedModel`s, except for folders and stored ones. Other names are ignored.
  static func fetchMissingModels(_ names: [String], relativeTo directory: URL) throws {
    for name in names.uniqued() {
      if let model = TimmModel(name) {
        try model.exportIfMissing()
      } else if !exists(name, relativeTo: directory) {
        try fetchMissing([name], asTransformer: PretrainedModel(name)?.builtInArchitecture == nil)
      }
    }
  }

  static func fetchConceptNetwork() throws {
    try fetchMissing([PatchFeatures.weightsRepository], alternative: "The search for concepts needs them")
  }

  private static func exists(_ path: String, relativeTo directory: URL) -> Bool {
    FileManager.default.fileExists(atPath: directory.appending(path: path).path)
  }

  /// Downloads the named weights unless they are stored already. Names that are not repository IDs are ignored.
  /// - Parameters:
  ///   - asTransformer: see `HubWeights.fetch`.
  ///   - alternative: a sentence on how to do without them; `nil` for weights that are to be trained.
  static func fetchMissing(_ names: [String], asTransformer: Bool = false, alternative: String? = nil) throws {
    for name in Set(names).sorted() {
      guard let weights = HubWeights(repository: name) else { continue }
      if weights.isDownloaded {
        guard weights.isDamaged else { continue }
        Logger.console.warning("\(weights.file.path): this download is damaged, and is replaced")
      }
      do {
        try download(weights, asTransformer: asTransformer)
        Logger.console.info("stored the pretrained weights \(name) in \(weights.directory.path)")
      } catch let error where error is NetworkError || error is HubWeights.MissingFile {
        // Another machine would get the same error.
        throw HeatsweepError("\(error)")
      } catch {
        let setting = asTransformer ? "model: compact" : "weights: none"
        let alternative =
          alternative ?? """
            To train without them, from random weights, add '--model compact' for a folder of images, or set \
            `\(setting)` in the study
            """
        throw HeatsweepError(
          """
          \(error). To bring the weights from another machine, run 'heatsweep fetch \(name)' there, copy the folder \
          whose path it prints, and run 'heatsweep fetch \(name) --from FOLDER' here. \(alternative)
          """)
      }
    }
  }

  /// Stores weights in their `HubWeights.directory`.
  /// - Parameter folder: a folder to import them from; `nil` to download them.
  package static func fetch(_ weights: HubWeights, from folder: String? = nil) throws {
    do {
      if let folder {
        try importWeights(weights, from: URL(filePath: folder))
      } else {
        try download(weights)
      }
    } catch let error where error is WeightsError || error is HubWeights.MissingFile {
      throw HeatsweepError("\(error)")
    }
  }

  /// Copies the files from a folder that contains them, or that is a copy of Hugging Face's cache.
  private static func importWeights(_ weights: HubWeights, from folder: URL) throws {
    let source = HubCache(directory: folder).snapshot(of: weights) ?? folder
    let weightsFile = source.appending(path: HubWeights.weightsFileName)
    try weights.fetch { name, target in
      let file = try weightsFile.sibling(named: name)
      guard FileManager.default.fileExists(atPath: file.path) else {
        throw HubWeights.MissingFile("\(file.path): no such file")
      }
      try copyContents(of: file, to: target)
    }
  }

  /// Downloads a file of the Hub, and shows the progress on standard error. An error says what to do about it.
  private static func download(_ address: String, to target: URL, token: String?) throws {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let download = FileDownload(from: address) { progress.update("Downloading \(address): \($0 / 1_000_000) MB") }
    download.token = token
    download.willRetry = { progress.print("warning: cannot download \(address) (\($0)); trying again in \($1) s") }
    do throws(DownloadError) {
      try download.write(to: target)
    } catch {
      let problem = "cannot download \(address) (\(error)); "
      let advice =
        if error.isRefusal {
          "check the name. If the model is gated, accept its terms on its page, and set HF_TOKEN or run `hf auth login`"
        } else if error.status == 404, target.lastPathComponent == HubWeights.weightsFileName {
          HubWeights.conversionAdvice
        } else if error.isRateLimit, token == nil {
          "the server limits requests; try again later, or set HF_TOKEN or run `hf auth login` for a higher limit"
        } else if error.isTemporary {
          "try again later"
        } else {
          "check the name and the connection"
        }
      throw error.status == 404 ? HubWeights.MissingFile(problem + advice) : HeatsweepError(problem + advice)
    }
  }

  /// Copies the files that Hugging Face's cache on this machine has, and downloads the others.
  private static func download(_ weights: HubWeights, asTransformer: Bool = false) throws {
    let hub = HubEnvironment(ProcessInfo.processInfo.environment)
    let cachedFolder = hub.cache.snapshot(of: weights)
    try weights.fetch(asTransformer: asTransformer) { file, target in
      if let cached = cachedFolder?.appending(path: file), FileManager.default.fileExists(atPath: cached.path) {
        try copyContents(of: cached, to: target)
      } else if hub.isOffline {
        let problem = "\(hub.cache.directory.path) has no \(file) of \(weights.repository)"
        if hub.cache.recordsAbsence(of: file, in: weights) { throw HubWeights.MissingFile(problem) }
        throw HeatsweepError("\(problem); to download it, unset HF_HUB_OFFLINE")
      } else {
        try download("\(hub.endpoint)/\(weights.repository)/resolve/main/\(file)", to: target, token: hub.token)
      }
    }
  }

  /// Follows symbolic links, unlike `FileManager.copyItem`. The cache has relative ones, whose copies would dangle.
  private static func copyContents(of source: URL, to target: URL) throws {
    try DurableFile.write(Data(mappingFileAt: source.path), to: target.path)
  }
}
