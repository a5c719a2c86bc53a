import Cluster
import Files
import Foundation
import Launchers
import Processes
import StudyRuns
import Terminal

extension StudySession {
  func printKubernetesManifests() throws {
    print(try manifests(uploading: studyRun.volumeInputs()).render().text)
  }

  /// Checks the user's permissions on the cluster, and prepares the manifests and the files to upload.
  /// - Parameter checkInterruption: called repeatedly while `kubectl` runs; it throws to cancel it.
  func makeKubernetesRequest(checkInterruption: @escaping () throws -> Void) throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    var kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace))
    kubectl.checkInterruption = checkInterruption
    try kubectl.requirePermissions()
    let owner = try kubectl.user()
    progress.update("Preparing images and weights")
    let files = try studyRun.volumeInputs()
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
    manifests.inputBytes = try files.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.values(.patch).map(URL.currentDirectory().abbreviating)
    manifests.workerOptions = ["--device", device.rawValue] + settings.arguments(for: .python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()]
      + settings.arguments(for: .cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }
}
