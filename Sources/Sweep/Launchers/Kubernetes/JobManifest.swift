import Foundation

/// The manifest of the Job of the coordinator or the workers. Its pods pass the Pod Security Standard `restricted`.
struct JobManifest {
  /// The exit codes after SIGTERM, which are not failures. The second one occurs while the program starts.
  static let interruptionCodes = [Int(EX_TEMPFAIL), 128 + Int(SIGTERM)]

  /// The exit codes of errors that another attempt would repeat.
  private static let errorCodes = [Int(EXIT_FAILURE), Int(EX_USAGE)]

  /// The conventional ID of an unprivileged user and group in containers.
  private static let nonrootID = 65532

  let component: SubmissionObjects.Component
  let image: String
  let arguments: [String]
  let cpus: Int
  let keyFiles: [String]

  // These properties are fragments of YAML. `errorAction` is the pod failure policy's action for `errorCodes`.
  let annotations: String
  let errorAction: String
  let specFields: [String]
  let environmentVariable: String
  let volumeSource: String
  let affinity: String

  /// The pods share their process namespace, since PID 1 would ignore SIGTERM while it starts.
  var text: String {
    """
    apiVersion: batch/v1
    kind: Job
    metadata: {name: \(component), labels: {\(KubernetesManifests.componentLabel): \(component)}, \(annotations)}
    spec:
      \(specFields.joined(separator: "\n  "))
      podFailurePolicy:
        rules:
          - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
          - {action: Ignore, onExitCodes: {containerName: heatsweep, operator: In, values: \(Self.interruptionCodes)}}
          - {action: \(errorAction), onExitCodes: {containerName: heatsweep, operator: In, values: \(Self.errorCodes)}}
      template:
        metadata: {labels: {\(KubernetesManifests.componentLabel): \(component)}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 120
          automountServiceAccountToken: false
          enableServiceLinks: false
          shareProcessNamespace: true
          affinity: \(affinity)
          securityContext:
            runAsNonRoot: true
            runAsUser: \(Self.nonrootID)
            runAsGroup: \(Self.nonrootID)
            fsGroup: \(Self.nonrootID)
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          volumes:
            - {name: volume, \(volumeSource)}
            - {name: tmp, emptyDir: {}}
            - {name: keys, secret: {secretName: keys, items: \(keyFiles.map { ["key": $0, "path": $0] }.asYAML)}}
          containers:
            - name: heatsweep
              image: \(image.asYAML)
              command: [heatsweep]
              args: \(arguments.asYAML)
              env: [{name: HOME, value: /tmp}, \(environmentVariable)]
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
}
