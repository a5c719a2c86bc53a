import Cluster
import Coordination
import Files
import Foundation

/// The evaluation on an external test set as a cluster workload, with one `PlannedTrial` per chunk of images. It runs
/// in a subdirectory of the study that is named after its models and images, so that an interrupted test is resumed.
package struct ExternalTestWorkload: Workload {
  private typealias Loader = @Sendable () throws -> (bytes: Data, path: String?)?

  package let sweep: Sweep
  package let directory: URL
  private let jobs: [ExternalTestJob]

  /// The chunk of each task, by trial number.
  private let trialChunks: [(jobIndex: Int, chunkIndex: Int)]

  /// Closures that return a blob for workers and its local path, keyed by blob name; see `Workload.data(named:)`.
  private let loaders: [String: Loader]

  package init(_ jobs: [ExternalTestJob], of results: StudyDirectory) throws {
    var loaders: [String: Loader] = [:]
    var trials: [PlannedTrial] = []
    var trialChunks: [(jobIndex: Int, chunkIndex: Int)] = []
    for (jobIndex, job) in jobs.enumerated() {
      let listDigest = try Self.addModels(of: job, in: results, to: &loaders)
      for index in job.chunks.indices {
        let encode: @Sendable () throws -> Data = { try ChunkFile.encode(job.images(ofChunk: index)) }
        let task = ChunkTask(chunk: blake2b(try encode()), models: listDigest)
        loaders[task.chunk] = { (try encode(), nil) }
        let payload = try WorkerTask.classify(chunk: task).payload()
        trials.append(PlannedTrial(id: "\(job.experiments[0].baseName)-chunk-\(index)", payload: payload))
        trialChunks.append((jobIndex, index))
      }
    }
    self.jobs = jobs
    self.loaders = loaders
    self.trialChunks = trialChunks
    sweep = try Sweep(name: "\(results.study.name)-test", studyText: "", trials: trials)
    directory = OutputEntry.tests.url(in: results.url).appending(path: sweep.fingerprint.prefix(16))
  }

  /// Adds loaders for the models of a job, their pretrained weights and their list. Returns the digest of the list.
  private static func addModels(
    of job: ExternalTestJob, in results: StudyDirectory, to loaders: inout [String: Loader]
  ) throws -> String {
    let models = try job.records.map { record in
      let file = results.weightsFile(of: record.trial).absoluteURL
      let read: @Sendable () throws -> Data = { try Data(contentsOf: file, options: .alwaysMapped) }
      let digest = blake2b(try read())
      loaders[digest] = { (try read(), file.path) }
      if let weights = record.trial.settings.weights { loaders[weights.requestKey] = { weights.dataForWorkers } }
      return ChunkTask.Model(trial: record.trial, digest: digest)
    }
    let list = try JSONEncoder.stable.encode(models)
    let listDigest = blake2b(list)
    loaders[listDigest] = { (list, nil) }
    return listDigest
  }

  package func data(named name: String) throws -> (bytes: Data, path: String?)? {
    try loaders[name]?()
  }

  package func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int {
    // The task of a chunk uploads no files: its predictions are the payload of its result.
    0
  }

  package func rejectionReason(of report: ResultReport, files: URL?) -> String? {
    let (jobIndex, chunkIndex) = trialChunks[report.attempt.trialNumber]
    let images = jobs[jobIndex].images(ofChunk: chunkIndex)
    let byModel = Self.predictions(in: report.payload) ?? []
    let isValid = byModel.count == jobs[jobIndex].records.count && byModel.allSatisfy { $0.isValid(for: images) }
    return isValid ? nil : "expected the logits of each model for \(images.count) images"
  }

  /// Returns the results of the finished tasks by experiment, chunk and model.
  package func predictions() throws -> [[[ChunkPredictions]]] {
    var byJob = jobs.map { _ in [[ChunkPredictions]]() }
    for (trial, chunk) in zip(try StoredStudy(directory: directory).trials, trialChunks) {
      guard let predictions = trial.result.flatMap(Self.predictions(in:)) else {
        throw HeatsweepError(
          "\(directory.path): \(trial.id) has no result: \(trial.failureReason?.firstLine ?? trial.state.rawValue)")
      }
      byJob[chunk.jobIndex].append(predictions)
    }
    return byJob
  }

  private static func predictions(in payload: Data) -> [ChunkPredictions]? {
    try? JSONDecoder().decode([ChunkPredictions].self, from: payload)
  }
}
