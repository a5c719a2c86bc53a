import Files
import Foundation
import Processes
import TestKit
import Testing

extension EndToEndTests {
  /// `heatsweep run --kubernetes` on a real cluster. It is a single test, since the cluster takes long to start.
  @Suite(.integration(if: KubernetesCluster.unavailableReason == nil, "\(KubernetesCluster.unavailableReason ?? "")"))
  struct KubernetesTests {
    private static let study = "heatsweep run photos --model compact"
    private static let image = "--image \(KubernetesCluster.image)"
    private static let allObjects = "kubectl get jobs,pods,services,secrets,pvc --output name"

    private let sandbox: StudySandbox
    private let cluster: KubernetesCluster
    private let user: KubernetesUser

    init() throws {
      sandbox = try StudySandbox()
      cluster = try KubernetesCluster(in: sandbox)
      user = try cluster.makeUser()
      try sandbox.writePhotos()
      try GeneratedScans.writeWeights(to: sandbox.root.appending(path: "start.safetensors"))
      try sandbox.succeed("check", "photos", "--model", "compact")
      let draft = sandbox.text("photos.yaml").replacing("size: [32, 32]", with: "size: [64, 64]")
        .replacing("folder: photos\n", with: "folder: photos\n      patients: none\n")
        .replacing("swap_test: never", with: "concepts: false")
      try sandbox.write(draft + "weights: start.safetensors\ntrainable_layers: all\nepochs: 24\n", to: "photos.yaml")
    }

    @Test func `study of a folder has the weights of a local run, whatever happens to its pods`() throws {
      try printManifestsOfGuide()
      // Slow workers finish about a quarter of these trials before they are stopped.
      let count = 50
      try setTrialCount(count)
      try failToStart()
      let slow = try patch("workers", "resources: {requests: {cpu: 100m}, limits: {cpu: 100m}}")
      let messages = try detach("heatsweep run output --kubernetes 6 \(Self.image) \(slow)")
      #expect(messages.contains("has room for 5 of 6 workers"), "\(messages)")
      #expect(sandbox.text("output/launch-options.json").contains(/(?s)"context".*"namespace"/))
      try deletePods()
      try watchAndStop()

      try user.run("heatsweep run output --retry 49 --queue-only")
      try finishFromPython()
      try setTrialCount(count + 1)
      try finishUnattended()

      try user.run("\(Self.study) --workers 1 --output local")
      let results = try sandbox.results()
      #expect(results.count == count + 1)
      for (trial, row) in results {
        #expect(row["worker"]?.contains("-workers-") == true)
        try user.run("cmp {output,local}/models/\(trial)/weights.safetensors")
      }
      #expect(try user.run("heatsweep predict output photos/day/1.png").contains("1.png"))
    }

    private func setTrialCount(_ count: Int) throws {
      let text = sandbox.text("photos.yaml").replacing(/trials_per_arm: \d+/, with: "trials_per_arm: \(count)")
      try sandbox.write(text, to: "photos.yaml")
    }

    /// Submits a study, and ends the process that follows it, as if the machine was switched off.
    private func detach(_ command: String) throws -> String {
      let messages = try user.run("\(command) --detach")
      let follower = try #require(FileLock.holder(sandbox.file("kubernetes-jobs/monitor.lock").path))
      kill(follower, SIGTERM)
      return messages
    }

    private static func runningPods(_ component: String) -> String {
      "kubectl get pods -o name -l app.kubernetes.io/component=\(component) --field-selector status.phase=Running"
    }

    private func printManifestsOfGuide() throws {
      let patch = try #require(try DocumentationPage(named: "kubernetes").code(in: "yaml").first)
      try sandbox.write(patch.text, to: "guide.yaml")
      try user.run("\(Self.study) --kubernetes 2 \(Self.image) --output output --patch guide.yaml --dry-run >dry.yaml")
      #expect(sandbox.text("dry.yaml").contains("nvidia.com/gpu: 1") && !sandbox.exists(""))
      try user.run("kubectl create --dry-run=server --warnings-as-errors --filename dry.yaml")
    }

    /// Returns the option of a patch with fields of a Job's container.
    private func patch(_ job: String, _ fields: String) throws -> String {
      try patch("batch/v1", "Job", job, "template: {spec: {containers: [{name: heatsweep, \(fields)}]}}")
    }

    private func patch(_ version: String, _ kind: String, _ name: String, _ spec: String) throws -> String {
      let file = "\(UUID().uuidString).yaml"
      try sandbox.write("apiVersion: \(version)\nkind: \(kind)\nmetadata: {name: \(name)}\nspec: {\(spec)}\n", to: file)
      return "--patch \(file)"
    }

    /// Returns the path of a copy of the program with another build ID.
    private func otherBuild() throws -> String {
      var bytes = try Data(contentsOf: ProgramRun.program)
      let digits = try CurrentExecutable.buildID(of: ProgramRun.program.path)
      let offset = try #require((0..<4096).first { Array(bytes[$0..<$0 + digits.count / 2]).hexDigits == digits })
      bytes[offset] ^= 1
      try DurableFile.write(bytes, to: sandbox.root.appending(path: "other-build").path, mode: 0o755)
      return "./other-build"
    }

    /// The studies run at the same time, since they mostly wait. The first one stays in `output`.
    private func failToStart() throws {
      let small = try patch("coordinator", "resources: {requests: {cpu: 200m, memory: 200Mi}}")
      let volume = try patch("v1", "PersistentVolumeClaim", "volume", "storageClassName: none")
      let cases = try [
        ("heatsweep", "--image test.invalid/none:1", "check --image"),
        ("heatsweep", volume, "set `storageClassName` with --patch"),
        ("heatsweep", patch("coordinator", "resources: {limits: {cpu: 7}}"), "exceeded quota"),
        ("heatsweep", "--namespace default", "you may not create jobs"),
        ("heatsweep", patch("workers", "securityContext: {runAsUser: 0}"), "violates PodSecurity"),
        ("heatsweep", "--device gpu", "the job of the workers has failed: exit code 1"),
        ("heatsweep", patch("workers", "command: [sh, -c, exit 9]"), "the job of the workers has failed: exit code 9"),
        (otherBuild(), "", "and this program is build"),
        ("heatsweep", patch("coordinator", "args: [pod, coordinator, --build, x]"), "coordinator has failed: "),
      ]
      // The quota of one namespace has no room for all of them.
      let users = [user, try cluster.makeUser()]
      let runs = try cases.enumerated().map { number, test in
        let options = "--output output\(number == 0 ? "" : "\(number)") --kubernetes 1 \(Self.image) \(small) \(test.1)"
        return try users[number % 2].start("\(test.0) run photos --model compact \(options)")
      }
      for (run, (_, _, reason)) in zip(runs, cases) {
        #expect(try run.waitForExit() == 1)
        let line = run.errorLines.last ?? ""
        #expect(line.hasPrefix("Error: ") && line.contains(reason), "\(run.errors)")
      }
      for user in users {
        try user.wait(for: Self.allObjects, until: \.isEmpty)
      }
    }

    /// On the cluster of the tests, three workers and the coordinator fill the nodes, and two workers are pending.
    private func deletePods() throws {
      try user.wait(for: Self.runningPods("workers")) { !$0.isEmpty }
      let worker = try user.run("\(Self.runningPods("workers")) | sed -n 1p").trimmingCharacters(in: .newlines)
      let secrets = try user.run("kubectl exec \(worker) -- sh -c 'echo /keys/* /var/run/secrets/*'")
      #expect(secrets == "/keys/worker.key /var/run/secrets/*\n")
      let doctor = try user.run("kubectl exec $(\(Self.runningPods("coordinator"))) -- heatsweep doctor || true")
      #expect(doctor.contains(/memory: [12]\.\d GB available/), "\(doctor)")
      try user.wait(for: "kubectl logs \(worker)") { $0.contains("starting ") }
      try user.run("kubectl delete \(worker)")

      let workers = try user.wait(for: Self.runningPods("workers")) { $0.split(separator: "\n").count >= 3 }
      try user.run("kubectl delete $(\(Self.runningPods("coordinator")))")
      try user.wait(for: Self.runningPods("coordinator")) { !$0.isEmpty }
      // No pending worker has taken the coordinator's place, so that none had to make room.
      let remaining = try user.run(Self.runningPods("workers"))
      #expect(workers.split(separator: "\n").allSatisfy { remaining.contains($0) })
    }

    private func watchAndStop() throws {
      try user.wait(for: "heatsweep logs output") { $0.contains(/(?s)stopping.*photos: 50 trials.* done in/) }
      let status = try user.run("heatsweep status output")
      #expect(status.contains("photos: running") && status.contains("Kubernetes: workers, job "), "\(status)")
      #expect(try user.run("heatsweep cancel output 49").contains("49: cancelled"))
      #expect(try user.run("heatsweep run output --local", code: 1).contains("in Kubernetes's queue already"))
      #expect(try user.run("heatsweep stop output").contains("photos: stopped"))
      try user.wait(for: Self.allObjects, until: \.isEmpty)
    }

    private func finishFromPython() throws {
      let options = #"kubernetes=2, image="\#(KubernetesCluster.image)", without="patch""#
      let call = #"heatsweep.run("photos", "output", model="compact", \#(options))"#
      let path = repositoryRoot.appending(path: "scripts/python").path
      let messages = try user.run("PYTHONPATH='\(path)' python3 -c 'import heatsweep; print(\(call).state)'")
      #expect(
        messages.contains("Used by predict and export") && messages.hasSuffix("report.html\ncomplete\n"), "\(messages)")
    }

    private func finishUnattended() throws {
      let user = try user.withFaults()
      // Two of the workers are pending until the study is complete.
      try user.inject(.killAfter, at: #""suspend": false"#)
      try user.run("exec \(Self.study) --output output --kubernetes 5 \(Self.image)", code: -SIGKILL)
      try user.wait(for: "kubectl get jobs,pods --output name", until: \.isEmpty)
      #expect(try user.run("heatsweep list").contains(/\nheatsweep-\w+ +ended .*output\n/))
      try user.inject(.lose, at: "pod send")
      let waiting = try user.run("heatsweep status output")
      #expect(waiting.contains(/(?s)photos: queued.*the copy was interrupted.*to fetch them/), "\(waiting)")
      let status = try user.run("heatsweep status output")
      #expect(status.contains("photos: complete") && status.contains("\nreport: "), "\(status)")
      try user.wait(for: Self.allObjects, until: \.isEmpty)
    }
  }
}
