import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Testing

/// What heatsweep makes of the objects of a study. `KubernetesTests` has a real cluster.
@Suite struct KubernetesObjectsTests {
  private func object(_ kind: String, _ component: String = "workers", status: String = "") -> String {
    """
    {"kind": "\(kind)", "spec": {"parallelism": \(component == "workers" ? 2 : 1)}, "status": {\(status)},
     "metadata": {"name": "\(component)", "uid": "\(kind)-\(component)", "creationTimestamp": "2",
                  "labels": {"app.kubernetes.io/component": "\(component)"}}}
    """
  }

  private func job(_ component: String, is condition: String) -> String {
    object("Job", component, status: #""conditions": [{"type": "\#(condition)", "status": "True"}]"#)
  }

  private func objects(_ items: String...) throws -> SubmissionObjects {
    SubmissionObjects(try KubernetesObject.list(json: #"{"items": [\#(items.joined(separator: ","))]}"#))
  }

  @Test func `study ends with its coordinator, or with the failure of all workers`() throws {
    let coordinator = object("Job", "coordinator")
    #expect(try !objects(coordinator, job("workers", is: "Complete")).hasTrainingEnded)
    #expect(try objects(coordinator, job("workers", is: "Failed")).hasTrainingEnded)
    #expect(try objects(coordinator).hasTrainingEnded)
    #expect(try objects(job("coordinator", is: "Complete"), object("Job")).hasTrainingEnded)
  }

  @Test func `annotation of a claim creates nothing but a Job`() throws {
    let binding = #"{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding"}"#
    let job = #"{"apiVersion": "batch/v1", "kind": "Job", "items": [\#(binding)]}"#
    #expect(KubernetesManifests.transferJob(in: binding) == nil)
    #expect(KubernetesManifests.transferJob(in: "\(job)\n---\n\(binding)") == nil)
    #expect(KubernetesManifests.transferJob(in: job)?.contains("RoleBinding") == false)
  }

  @Test func `links in a directory are not followed to the cluster`() throws {
    let url = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    defer { try? FileManager.default.removeItem(at: url) }
    try url.appending(path: "private").makeDirectory()
    #expect(try StudyTransfer(of: url).size == 0)
    symlink("private", url.appending(path: "logs").path)
    #expect(throws: HeatsweepError.self) { try StudyTransfer(of: url).size }
  }

  @Test func `running trials stay running while the cluster is unreachable`() throws {
    let folder = try PrivateDirectory()
    defer { withExtendedLifetime(folder) {} }
    let directory = URL(filePath: folder.path)
    let sweep = try Sweep(name: "s", studyText: "", trials: [PlannedTrial(id: "t", payload: Data([1]))])
    _ = try StudyStore(directory: directory, sweep: sweep)
    var cached = try StudyStatus(directory: directory) { _ in nil }
    cached.state = .running
    cached.trials.running = 1
    let record = """
      {"submission": {"kubectl": {"context": "c", "namespace": "n"}, "name": "heatsweep-0123abcd"},
       "phase": {"submitted": {}}, "path": "/output", "inode": 1, "host": "h"}
      """
    let jobsFolder = directory.appending(path: "kubernetes-jobs")
    try jobsFolder.makeDirectory()
    try Data(record.utf8).write(to: jobsFolder.appending(path: "submission.json"))
    try cached.json().write(to: jobsFolder.appending(path: "status.json"))
    let status = KubernetesJobs(directory: directory).fetchRemoteStatus(in: BatchQueue(.kubernetes, error: "no answer"))
    #expect(status?.state == .running && status?.trials.running == 1)
  }

  @Test func `full nodes are worth waiting for`() throws {
    let status = """
      "phase": "Pending",
      "conditions": [{"type": "PodScheduled", "status": "False", "message": "2 Insufficient cpu. preemption: no"}]
      """
    let all = try objects(object("Job", "coordinator"), object("Job"), object("Pod", status: status))
    #expect(all.pendingReason(of: .workers)?.kind == .temporary)
    #expect(all.queue.lines.last == "Kubernetes: workers, job workers: 1 waiting, 1 pending (2 Insufficient cpu)")
  }

  @Test(arguments: [
    ("exceeded quota: q", "3", SubmissionObjects.PendingReason.Kind?.some(.quota)), ("violates", "3", .permanent),
    ("exceeded quota: q", "1", nil),
  ])
  func `refusal counts unless a pod is newer`(text: String, time: String, kind: SubmissionObjects.PendingReason.Kind?)
    throws
  {
    let event = #"""
      {"kind": "Event", "metadata": {}, "involvedObject": {"uid": "Job-workers"}, "lastTimestamp": "\#(time)",
       "type": "Warning", "reason": "FailedCreate", "message": "Error creating: pods \"a\" is forbidden: \#(text)"}
      """#
    let all = try objects(object("Job"), object("Pod", status: #""phase": "Running""#), event)
    #expect(all.pendingReason(of: .workers)?.kind == kind)
  }

  @Test func `quota does not hide an image that cannot be pulled`() throws {
    let event = """
      {"kind": "Event", "metadata": {}, "involvedObject": {"uid": "Job-workers"}, "lastTimestamp": "3",
       "type": "Warning", "reason": "FailedCreate", "message": "Error creating: exceeded quota: q"}
      """
    let status = #""phase": "Pending", "containerStatuses": [{"state": {"waiting": {"reason": "ErrImagePull"}}}]"#
    let all = try objects(object("Job"), object("Pod", status: status), event)
    #expect(all.pendingReason(of: .workers)?.kind == .permanent)
  }

  @Test(arguments: [
    (#""exitCode": 137, "reason": "OOMKilled""#, "out of memory; raise the limit with --patch"),
    (#""exitCode": 1, "message": "started\nError: no GPU\nbye""#, "exit code 1: no GPU"),
    (#""exitCode": 128, "reason": "StartError""#, "exit code 128; --image needs this build of heatsweep on its PATH"),
  ])
  func `failure has the reason of its pod`(end: String, reason: String) throws {
    let pod = object("Pod", status: #""phase": "Failed", "containerStatuses": [{"state": {"terminated": {\#(end)}}}]"#)
    let all = try objects(job("workers", is: "Failed"), pod)
    #expect(all.failure(of: .workers) == "the job of the workers has failed: \(reason)")
    let queue = try objects(object("Job", "coordinator"), object("Job"), pod).queue
    #expect(queue.failure(ofWorkers: 1) == reason && queue.failure(ofWorkers: 2) == nil)
  }
}
