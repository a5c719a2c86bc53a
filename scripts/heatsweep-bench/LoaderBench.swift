import ArgumentParser
import Datasets
import Foundation
import Kernels
import Mitigations
import Networks
import Randomness
import Studies
import Training

struct BenchLoaderCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "loader", abstract: "Measure the CPU time of the data loader.",
    discussion: """
      Loads and augments the training images and masks of a study's last trial, and copies them to the device. Prints \
      the CPU time per image in the second epoch: that of all threads, and that of the thread which would train.
      """)

  private struct Timing: Encodable {
    let msPerImage: Double
    let msPerImageOnTrainingThread: Double
  }

  @Argument(help: "Study file.") var study: String

  @Option(help: "Device: cpu, torch-cpu (the CPU with the operators of PyTorch) or gpu.") var device = BenchDevice.cpu

  @Option(help: "Python interpreter that can import PyTorch, for torch-cpu and gpu.") var python = "python3"

  func run() throws {
    let datasets = DatasetStore()
    let trials = try StudyFile(path: study).resolved(with: datasets, skippingDamagedFiles: false).trials()
    let trial = trials[trials.count - 1]
    let images = try ImageCache(datasets: datasets).images(for: trial)
    let timing = try DefaultDevice.$current.withValue(device.open(python: python)) {
      try checkingDevice { try measure(trial, on: images) }
    }
    print(try jsonLine(timing))
  }

  private func measure(_ trial: Trial, on images: TrialImages) throws -> Timing {
    let network = trial.networkForTraining
    let geometries = network.attributionLayers.compactMap(network.mapGeometry(ofLayer:))
    let loader = DataLoader(trial: trial, network: network, images: images, input: ModelInput(images.training))
    var random = RandomGenerator(seed: 0)

    /// Returns the CPU times so far after an epoch, in milliseconds.
    func load(epoch: Int) throws -> [Double] {
      try loader.forEachBatch(loader.shuffledIndices(using: &random)[...], epoch: epoch) { _, batch in
        _ = batch.mitigations.map { geometries.map($0.masks.penalties) }
      }
      return [CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID].map { clock in
        var time = timespec()
        clock_gettime(clock, &time)
        return Double(time.tv_sec) * 1e3 + Double(time.tv_nsec) / 1e6
      }
    }

    let imageCount = Double(images.training.count)
    let times = try zip(load(epoch: 0), load(epoch: 1)).map { (($1 - $0) / imageCount).rounded(places: 3) }
    return Timing(msPerImage: times[0], msPerImageOnTrainingThread: times[1])
  }
}
