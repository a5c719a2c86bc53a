import Coordination
import Foundation
import ZeroMQ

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

  package var workload: any Workload = OpaqueWorkload()
  package var followUp: FollowUp?
  package var deviceMatching = DeviceMatching()
  package var timing = Timing()
  package var timeLimits = TimeLimits()

  /// The file through which a requeued coordinator gets the `UsedTime`; `nil` if the limits start anew.
  package var usedTimeFile: URL?

  /// Whether workers that are no longer needed exit before the study ends.
  package var dismissesIdleWorkers = false

  /// The settings for sharing files, which have no effect unless workers can connect through a network.
  package var fileSharing: FileSharing?

  /// See `CoordinatorStateMachine.Configuration.order`.
  package var order: [Int] = []

  /// The part of this machine that each local worker occupies; `nil` to disregard other studies.
  package var reservation: ResourceReservation?

  /// The local workers that take over if the others keep failing.
  package var fallbackWorkers: LocalLauncher.Plan?

  /// The maximum size of the database in pages, for tests of full disks.
  package var maxStorePages: Int?

  package init(localWorkers: Int, workerCommand: [String], build: String) {
    self.localWorkers = localWorkers
    self.workerCommand = workerCommand
    self.build = build
  }
}
