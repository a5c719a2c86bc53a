import Files
import Foundation
import Logging
import ModelExchange
import Models
import Networks
import StudyRuns
import Terminal

/// The model that a user names in `predict` or `test`.
package enum ModelSource {
  /// A classifier in a file, which may have others for further labels.
  package struct File {
    package let pipeline: Pipeline
    package let path: String

    /// The network of the pipeline if it is a third-party one.
    var thirdParty: ThirdPartyNetwork?

    /// Whether the file may have others.
    var isShared = false
  }

  /// One classifier, or one per label: of a third-party network, or in a file or folder that `heatsweep export` wrote.
  case files([File])

  /// The trained models of a study.
  case study(StudyDirectory)

  /// Reads the model or the study, and logs the preprocessing that is assumed for a third-party network.
  /// - Parameter defaultClasses: the classes of a third-party network if neither its file nor the options name them.
  package init(
    path: String, options: InferenceSettings.Options, pool: WeightPool = WeightPool(),
    defaultClasses: () throws -> [String]?
  ) throws {
    let url = URL(filePath: path)
    let fileExtension = url.pathExtension.lowercased()
    if ["pth", "pt", "ckpt"].contains(fileExtension), !StudyDirectory.containsStudy(url) {
      throw HeatsweepError(
        """
        \(path): this is a PyTorch checkpoint; load the model in PyTorch, run `torch.onnx.export(model.eval(), \
        (torch.rand(1, 3, 224, 224),), "model.onnx")`, and use that file. See “Test your own model” in the manual
        """)
    }
    do {
      if fileExtension == "onnx" {
        let onnx = try ImportedNetwork.contents(of: url)
        guard !Pipeline.isExport(onnx: onnx) else { throw HeatsweepError("\(path): \(ImportedNetwork.ownFileError)") }
        let network = try ThirdPartyNetwork(onnx, name: path, options: options, defaultClasses: defaultClasses)
        let classifiers = try network.classifiers(isOutputNamed: options.output != nil)
        self = .files(
          try classifiers.map { File(pipeline: try $0.pipeline(), path: path, thirdParty: $0, isShared: true) })
        Logger.console.log(level: .notice, lines: network.notes)
        return
      }
      if let option = options.firstName {
        throw UsageError("--\(option): applies only to ONNX files of other programs, and not to \(path); remove it")
      }
      if fileExtension == Pipeline.fileExtension {
        let all = try Pipeline.all(in: Safetensors(contentsOf: url), name: url.relativePath, pool: pool)
        self = .files(all.map { File(pipeline: $0, path: path, isShared: all.count > 1) })
      } else if let files = try Self.labelModels(in: url) {
        self = .files(files)
      } else {
        self = .study(try StudyDirectory(resolving: path))
      }
    } catch let error as NetworkError {
      throw HeatsweepError("\(error)")
    }
  }

  /// Returns `nil` unless a folder has only exported models.
  private static func labelModels(in folder: URL) throws -> [File]? {
    let names = ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).filter {
      !$0.hasPrefix(".") && !$0.hasSuffix(".\(PrivateHashes.fileExtension)")
    }
    let files = names.sorted().map { folder.appending(path: $0) }
    guard !files.isEmpty, files.allSatisfy({ ["onnx", Pipeline.fileExtension].contains($0.pathExtension) }) else {
      return nil
    }
    let pool = WeightPool()
    var models: [File] = []
    for file in files {
      let source = try ModelSource(path: file.relativePath, options: .init(), pool: pool, defaultClasses: { nil })
      guard case .files(let found) = source, found.count == 1, (models + found).map(\.pipeline).areOfDifferentLabels
      else {
        throw HeatsweepError(
          "\(file.relativePath): expected one model for each label of a study in this folder; name one file")
      }
      models += found
    }
    return models
  }
}
