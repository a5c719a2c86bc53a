import ArgumentParser
import Foundation
import Search

/// Lets `scripts/bench-peers/samplers.py` optimize its test functions with the Bayesian sampler. It answers each line
/// of standard input, a `Request` in JSON, with the values of the next trial.
struct BenchSamplerCommand: ParsableCommand {
  static let configuration = CommandConfiguration(commandName: "sampler", shouldDisplay: false)

  private struct Request: Decodable {
    let space: SearchSpace
    let seed: UInt64

    /// The values and the results of the trials so far.
    let values: [SettingValues]
    let objectives: [Double]
  }

  func run() throws {
    while let line = readLine() {
      let request = try JSONDecoder().decode(Request.self, from: Data(line.utf8))
      let observed = zip(request.values, request.objectives).map(Observation.init)
      let next = BayesianSampler(space: request.space, seed: request.seed).values(observed.count, observed: observed)
      try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(next) + Data("\n".utf8))
    }
  }
}
