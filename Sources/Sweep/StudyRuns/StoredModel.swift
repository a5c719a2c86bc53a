import Cluster
import Files
import Foundation
import TrialResults

/// The file of a finished trial's model, as a worker gets it from the output directory or from the coordinator.
struct StoredModel: Codable {
  let trialID: String
  let digest: String?

  init(_ record: TrialRecord) {
    trialID = record.trial.id
    digest = record.result?.modelDigest
  }

  /// The name under which workers request the file.
  var requestKey: String { "model \(trialID)" }

  func exists(in directory: URL) -> Bool {
    OutputEntry.modelDirectory(ofTrial: trialID, in: directory).appending(path: TrialResult.weightsFileName).fileStatus
      != nil
  }

  /// Returns the verified file. A copy from the coordinator leaves this host with the session.
  func file(in session: TrialSession) throws -> URL {
    var file = session.directory.deletingLastPathComponent().appending(path: trialID)
      .appending(path: TrialResult.weightsFileName)
    if var remote = try session.remoteData(requestKey) {
      remote.cache = nil
      file = session.stagingDirectory.appending(path: TrialResult.weightsFileName)
      try DurableFile.write(try remote.contents(), to: file.path)
    }
    if let digest, try blake2b(Data(mappingFileAt: file.path)) != digest {
      throw HeatsweepError("the model's file is damaged")
    }
    return file
  }
}
