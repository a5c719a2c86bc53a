# Manifest of a study: a coordinator that stores the results on a volume, and workers that can be evicted at any time.
# `submit` replaces NAME, IMAGE and WORKERS, and adds the study file and the keys. See README.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: NAME-results, labels: {app: heatsweep, study: NAME}}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: Service
metadata: {name: NAME-coordinator, labels: {app: heatsweep, study: NAME}}
spec:
  selector: {study: NAME, role: coordinator}
  ports: [{port: 5555}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: NAME-coordinator, labels: {app: heatsweep, study: NAME}}
spec:
  backoffLimit: 1000
  podFailurePolicy:
    rules:
      # Errors, and failed or cancelled trials: a restart would not help.
      - {action: FailJob, onExitCodes: {operator: In, values: [1, 3, 64]}}
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template:
    metadata: {labels: {app: heatsweep, study: NAME, role: coordinator}}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 60
      volumes:
        - {name: results, persistentVolumeClaim: {claimName: NAME-results}}
        - {name: study, configMap: {name: NAME-study}}
        - {name: keys, secret: {secretName: NAME-keys}}
      containers:
        - name: coordinator
          image: IMAGE
          resources: {requests: {cpu: "1", memory: 2Gi}}
          volumeMounts:
            - {name: results, mountPath: /results}
            - {name: study, mountPath: /study}
            - {name: keys, mountPath: /keys}
          # Copies the keys, since mounted secrets are readable by other users.
          command: [/bin/sh, -ec]
          args:
            - |
              umask 077
              mkdir -p /results/keys
              cp -L /keys/coordinator.key /keys/allowed /results/keys/
              exec heatsweep coordinator /study/study.yaml --bind tcp://0.0.0.0:5555 --output /results --keys /results/keys
---
apiVersion: batch/v1
kind: Job
metadata: {name: NAME-workers, labels: {app: heatsweep, study: NAME}}
spec:
  # Without `completions`, the job is complete when a worker exits with 0 at the end of the study.
  parallelism: WORKERS
  backoffLimit: 1000
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template:
    metadata: {labels: {app: heatsweep, study: NAME, role: worker}}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 120
      volumes:
        - {name: work, emptyDir: {}}
        - {name: keys, secret: {secretName: NAME-keys}}
      containers:
        - name: worker
          image: IMAGE
          # Many single-core workers have the highest throughput.
          resources: {requests: {cpu: "1", memory: 2Gi}}
          volumeMounts:
            - {name: work, mountPath: /work}
            - {name: keys, mountPath: /keys}
          # After SIGTERM, a worker also exits with 0, although the study is not finished. The script returns 75 instead, so that the job
          # continues.
          command: [/bin/sh, -c]
          args:
            - |
              umask 077
              cp -L /keys/worker.key /work/worker.key || exit 1
              stopped=
              trap 'stopped=yes; kill "$worker"' TERM
              heatsweep worker --connect tcp://NAME-coordinator:5555 --key /work/worker.key --directory /work &
              worker=$!
              wait "$worker"
              code=$?
              [ -z "$stopped" ] || { wait "$worker"; code=75; }
              exit "$code"
