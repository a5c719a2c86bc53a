import Application
import ArgumentParser
import Files
import Foundation
import Studies
import Terminal

struct FetchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "fetch", abstract: "Download pretrained weights.",
    discussion: """
      Stores the files in $HEATSWEEP_CACHE, or else in $XDG_DATA_HOME/heatsweep, or else in ~/.local/share/heatsweep.

      The name is that of a repository of the Hugging Face Hub, with the weights of an image classifier and their \
      preprocessing. 'heatsweep run' automatically downloads the weights of a study. timm/NAME.TAG contains \
      timm's weights, or torchvision's if the tag starts with 'tv'. The environment variable HF_ENDPOINT selects a \
      mirror. Files in Hugging Face's cache (HF_HUB_CACHE, HF_HOME) are copied from there, and HF_HUB_OFFLINE=1 \
      forbids downloads. A gated model needs the token in HF_TOKEN, or that of 'hf auth login'. \
      A network of timm that is not built in is exported by heatsweep-export-model, which needs Python with timm.

      Example: heatsweep fetch timm/resnet18.a1_in1k
      """)

  @Argument(help: .value("name", "A repository such as timm/resnet18.a1_in1k."))
  var name: String

  @Option(
    help: .value(
      "folder", "Copy the files from this folder instead, such as one that was downloaded on another machine."),
    completion: .directory)
  var from: String?

  func run() throws {
    if let model = TimmModel(name) {
      try model.exportIfMissing(from: from)
      return writeOutput("\(name): \(model.file.deletingLastPathComponent().path)")
    }
    guard let weights = HubWeights(repository: name) else {
      throw HeatsweepError("\(name): expected a repository of the Hugging Face Hub, such as timm/resnet18.a1_in1k")
    }
    guard !weights.isDownloaded else {
      writeOutput("\(weights.repository) is already downloaded: \(weights.directory.path)")
      return
    }
    try WeightsDownload.fetch(weights, from: from)
    writeOutput("\(weights.repository): \(weights.directory.path)")
  }
}
