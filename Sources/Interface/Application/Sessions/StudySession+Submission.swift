import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

extension StudySession {
  /// Stores the study and its launch options, and submits the jobs that run it to Slurm or Kubernetes.
  /// - Parameter makeRequest: called once the study is stored; returns `nil` if no jobs are needed.
  func submit<Jobs: BatchJobs>(to jobs: Jobs, makeRequest: () throws -> Jobs.Request?) throws {
    let submission: (String, () throws -> Void)? = try withExtendedLifetime(StudyStore.lock(directory)) {
      try jobs.prepareSubmission()
      try storeStudy()
      guard let request = try makeRequest() else { return nil }
      // The study is registered for `heatsweep list` first, since a submission may take long, or be interrupted.
      StudyRegistry.add(directory)
      return try jobs.submit(request)
    }
    // The jobs were submitted on hold, and start only now, since their coordinator needs the lock.
    guard let (message, startJobs) = submission else { return }
    Logger.console.info("\(message)")
    try startJobs()
  }

  private func storeStudy() throws {
    let isFirstRun = !StudyDirectory.containsStudy(directory)
    // This process starts no workers; the options only describe the study.
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: try CurrentExecutable.buildID())
    studyRun.configure(&options)
    try Coordinator.store(studyRun.sweep, in: directory, options: options)
    let datasets = try studyRun.writeDatasetMetadata()
    warnIfDiskSpaceIsLow()
    if isFirstRun { logWarnings(about: datasets) }
    try storeLaunch()
  }

  func printKubernetesManifests() throws {
    writeOutput(try manifests(uploading: studyRun.filesToUpload()).render().text)
  }

  /// Checks the user's permissions on the cluster, and prepares the manifests and the files to upload.
  /// - Parameter checkCancellation: called repeatedly while `kubectl` runs; it throws to cancel it.
  func makeKubernetesRequest(checkCancellation: @escaping () throws -> Void) throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    var kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace))
    kubectl.checkCancellation = checkCancellation
    try kubectl.requirePermissions()
    let owner = try kubectl.user()
    progress.update("Preparing images and weights")
    let files = try studyRun.filesToUpload()
    var manifests = try manifests(uploading: files)
    manifests.owner = owner
    return KubernetesJobs.Request(
      kubectl: kubectl, manifests: manifests,
      inputs: files.map { path, contents in FileTransferChannel.File(path: path) { contents } })
  }

  private func manifests(uploading files: [String: Data]) throws -> KubernetesManifests {
    guard let image = settings.value(.image) else { throw UsageError("--kubernetes requires --image") }
    var manifests = KubernetesManifests(directory: directory, image: image, workerCount: launch.options.workerJobCount)
    manifests.threads = launch.options.threads
    manifests.inputBytes = try files.values.reduce(StudyTransfer(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.values(.patch).map(URL.currentDirectory().abbreviating)
    manifests.workerOptions = ["--device", device.rawValue] + settings.arguments(for: .python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()]
      + settings.arguments(for: .cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }
}
