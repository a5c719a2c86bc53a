import Cluster
import Foundation

/// The Jobs of the coordinator and the workers. Their pods pass the Pod Security Standard `restricted`.
extension KubernetesManifests {
  /// The exit codes after SIGTERM, which are not failures: 143 if the signal arrives before its handler is installed.
  static let interruptionCodes = [Int(EX_TEMPFAIL), 128 + Int(SIGTERM)]

  /// The time between SIGTERM and SIGKILL, in which workers upload their checkpoints.
  static let terminationGraceSeconds = 120

  private static let nonRetryableExitCodes = [Int(EXIT_FAILURE), Int(EX_USAGE)]

  /// The conventional ID of an unprivileged user and group in containers.
  private static let nonrootID = 65532

  /// Returns the YAML of a Job. `component` is the coordinator or the workers; see also `claimWithTransferJob`.
  /// The pods share their process namespace, since heatsweep would ignore SIGTERM during its startup if it were PID 1.
  func job(_ component: SubmissionObjects.Component) throws -> String {
    let isWorker = component == .workers
    let arguments = isWorker ? workerArguments : ["pod", "coordinator"] + coordinatorOptions
    let cpus = isWorker ? threads ?? 1 : 1
    let keyFiles = isWorker ? ["worker.key"] : ["coordinator.key", "allowed"]
    let labels = try jsonLiteral([Self.componentLabel: component.rawValue])
    let cpusVariable = "{name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu}}}"
    let dataHomeVariable = "{name: XDG_DATA_HOME, value: \(PodFiles.volume.path)}"
    return try """
    apiVersion: batch/v1
    kind: Job
    metadata: {name: \(component), labels: \(labels), annotations: \(jsonLiteral(annotations))}
    spec:
      \((isWorker ? workersSpec : Self.coordinatorSpec).joined(separator: "\n  "))
      podFailurePolicy:
        rules:
          - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
          - action: Ignore
            onExitCodes: {containerName: heatsweep, operator: In, values: \(jsonLiteral(Self.interruptionCodes))}
          - action: \(isWorker ? "FailIndex" : "FailJob")
            onExitCodes: {containerName: heatsweep, operator: In, values: \(jsonLiteral(Self.nonRetryableExitCodes))}
      template:
        metadata: {labels: \(labels)}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: \(Self.terminationGraceSeconds)
          automountServiceAccountToken: false
          enableServiceLinks: false
          shareProcessNamespace: true
          affinity: \(isWorker ? workersAffinity() : "{}")
          securityContext:
            runAsNonRoot: true
            runAsUser: \(Self.nonrootID)
            runAsGroup: \(Self.nonrootID)
            fsGroup: \(Self.nonrootID)
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          volumes:
            - {name: volume, \(isWorker ? "emptyDir: {}" : "persistentVolumeClaim: {claimName: volume}")}
            - {name: tmp, emptyDir: {}}
            - {name: keys, secret: {secretName: keys, items: \(jsonLiteral(keyFiles.map { ["key": $0, "path": $0] }))}}
          containers:
            - name: heatsweep
              image: \(jsonLiteral(image))
              command: [heatsweep]
              args: \(jsonLiteral(arguments))
              env: [{name: HOME, value: /tmp}, \(isWorker ? cpusVariable : dataHomeVariable)]
              resources: {requests: {cpu: \(cpus), memory: 2Gi}, limits: {cpu: \(cpus), memory: 2Gi}}
              terminationMessagePolicy: FallbackToLogsOnError
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: volume, mountPath: \(PodFiles.volume.path)}
                - {name: tmp, mountPath: /tmp}
                - {name: keys, mountPath: \(PodFiles.keys.path), readOnly: true}
    """
  }

  private var workerArguments: [String] {
    let connection = ["worker", "--pod", "--connect", "tcp://\(name)-coordinator:\(Self.port)"]
    let files = ["--directory", PodFiles.volume.path, "--cache", PodFiles.volume.appending(path: "cache").path]
    return connection + files + ["--threads", threads.map(String.init) ?? "$(CPUS)"] + workerOptions
  }

  /// The finished Job is deleted after a few seconds, and with it the workers' Job, which it owns.
  private static let coordinatorSpec = ["backoffLimit: 6", "ttlSecondsAfterFinished: 10"]

  /// The Job is suspended until the coordinator runs. In the mode `Indexed`, each worker has its own failure count.
  private var workersSpec: [String] {
    [
      "suspend: true", "completionMode: Indexed", "completions: \(workerCount)", "parallelism: \(workerCount)",
      "backoffLimitPerIndex: \(RestartPolicy.maxConsecutiveFailures - 1)", "ttlSecondsAfterFinished: 60",
    ]
  }

  /// Returns an affinity that matches any node, but only while the coordinator is scheduled. So pending workers cannot
  /// take the capacity that a restarting coordinator needs. A priority class would require cluster-wide permissions.
  private func workersAffinity() throws -> String {
    let selector = try jsonLiteral(["matchLabels": coordinatorLabels])
    let term = "{topologyKey: kubernetes.io/os, labelSelector: \(selector)}"
    return "{podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [\(term)]}}"
  }
}
