import Coordination
import Foundation
import ZeroMQ

/// The settings of a coordinator, and the callbacks through which it learns what its trials mean.
package struct CoordinatorOptions: Sendable {
  /// The address to listen on; `nil` for a private socket that only local workers can use.
  package var endpoint: Endpoint?

  /// The addresses that workers with access to the directory try first.
  package var advertisedAddresses: [AdvertisedAddress] = []

  package var subset: String?

  /// The shell command that resumes the study, for its status.
  package var resumeCommand: String?

  /// The directory of keys, which network endpoints require.
  package var keyDirectory: KeyDirectory?

  package var localWorkers: Int

  /// Path and first arguments of the worker executable. `--connect ENDPOINT` and other options are appended.
  package var workerCommand: [String]

  package var build: String

  /// Data that workers on other machines request by name (`RemoteData`). `path`: a file with these bytes, if any.
  /// Called once per known name. Errors stop the coordinator.
  package var loadData: @Sendable (_ name: String) throws -> (bytes: Data, path: String?)? = { _ in nil }

  /// Answers a query of a trial. The same query must always get the same answer. Errors stop the coordinator.
  package var answerQuery: @Sendable (_ query: String, _ trialID: String) throws -> Data? = { _, _ in nil }

  /// `files` is the directory of the result's artifacts, if they are stored. Called on several threads.
  package var rejectionReason: @Sendable (PlannedTrial, ResultReport, _ files: URL?) -> String? = { _, _, _ in nil }

  /// Returns a phrase for the line of a finished trial, whose result is stored.
  package var describeResult: @Sendable (_ trialNumber: Int) -> String? = { _ in nil }

  package var maxFileSize: @Sendable (_ trial: PlannedTrial, _ kind: FileOffer.Kind) -> Int = { _, _ in .max }
  package var deviceMatching = DeviceMatching()
  package var timing = Timing()
  package var timeLimits = TimeLimits()

  /// The settings for sharing files, which have no effect unless workers can connect through a network.
  package var fileSharing: FileSharing?

  /// The numbers of all trials, in the order in which they are assigned; `nil` for ascending numbers.
  package var order: [Int]?

  /// The numbers of the trials that are trained elsewhere; `nil` for the same ones as in the previous run.
  package var otherShards: Set<Int>?

  /// The part of this machine that each local worker occupies; `nil` to disregard other studies.
  package var machineShare: MachineShare?

  /// The maximum size of the database in pages, for tests of full disks.
  package var maxStorePages: Int?

  package init(localWorkers: Int, workerCommand: [String], build: String) {
    self.localWorkers = localWorkers
    self.workerCommand = workerCommand
    self.build = build
  }
}
