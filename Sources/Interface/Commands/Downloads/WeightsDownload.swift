import Cluster
import Downloads
import Files
import Foundation
import Logging
import Networks
import Studies

/// Downloads pretrained weights from the Hugging Face Hub, or from the mirror that the environment variable
/// `HF_ENDPOINT` names.
enum WeightsDownload {
  /// Downloads the weights that a study names, if they are missing.
  static func fetchMissing(for file: StudyFile) throws {
    let directory = file.directory
    let names = file.unresolved.experiments.flatMap { experiment in
      experiment.arms.compactMap { $0.weights?.path }
    }
    try fetchMissing(names.filter { !FileManager.default.fileExists(atPath: directory.appending(path: $0).path) })
  }

  /// - Parameter names: the names of weights. Names that are no repositories are ignored.
  static func fetchMissing(_ names: [String]) throws {
    for name in Set(names).sorted() {
      guard let weights = HubWeights(repository: name), !weights.isDownloaded else { continue }
      do {
        try fetch(weights)
        Logger.console.info("downloaded the pretrained weights \(name) to \(weights.directory.path)")
      } catch {
        throw HeatsweepError(
          """
          \(error). To bring the weights from another machine, run 'heatsweep fetch \(name)' there, copy the \
          printed folder, and run 'heatsweep fetch \(name) --from FOLDER' here. To train without them, from \
          random weights, add '--model compact' for a folder of images, or remove `weights` from the study; on \
          photographs, this usually costs 20 to 30 points of accuracy
          """)
      }
    }
  }

  /// - Parameter folder: a folder with the files; `nil` to download them.
  static func fetch(_ weights: HubWeights, from folder: String? = nil) throws {
    let endpoint = ProcessInfo.processInfo.environment["HF_ENDPOINT"].flatMap { $0.isEmpty ? nil : $0 }
    let base = "\(endpoint ?? "https://huggingface.co")/\(weights.repository)/resolve/main"
    do {
      try weights.fetch { file, target in
        if let folder {
          let source = URL(filePath: folder).appending(path: file)
          guard (try? FileManager.default.copyItem(at: source, to: target)) != nil else {
            throw HeatsweepError("\(source.path): cannot read the file")
          }
        } else {
          do throws(DownloadError) {
            try Download.file("\(base)/\(file)", to: target)
          } catch {
            throw HeatsweepError("cannot download \(base)/\(file) (\(error)); check the name and the connection")
          }
        }
      }
    } catch let error as WeightsError {
      throw HeatsweepError(error.description)
    }
  }
}
