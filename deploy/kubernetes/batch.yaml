# A batch in four shards, every night, and one report in the morning. See docs/guides/kubernetes-jobs.md.
#   kubectl apply -f batch.yaml
#   kubectl create job --from=cronjob/coup-batch tonight
# The image mystore-test contains coup, your system, and the profile /work/nightly.toml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: coup-batch
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 20Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: coup-batch
spec:
  schedule: "17 1 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      completionMode: Indexed
      completions: 4 # as in auto/4
      parallelism: 4
      backoffLimitPerIndex: 2 # a retry repeats no finished cell, so it cannot hide a failure
      podFailurePolicy:
        rules:
          - action: Ignore # an evicted or preempted shard is replaced, however often
            onPodConditions:
              - type: DisruptionTarget
                status: "True"
      template:
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 120 # to check the interrupted cell
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
          containers:
            - name: coup
              image: mystore-test:1
              workingDir: /work
              command: [coup, batch, --profile, nightly.toml, --shard, auto/4, --resume, auto, --results, /results]
              env:
                - name: HOME
                  value: /tmp
                - name: COUP_ROUND # all pods of a Job share it, including the replacements
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.labels['batch.kubernetes.io/controller-uid']
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
                # The default profiles forbid creating a user namespace, and mounting inside it.
                seccompProfile:
                  type: Unconfined
                appArmorProfile:
                  type: Unconfined
              resources:
                requests:
                  cpu: "2"
                  memory: 3Gi
              volumeMounts:
                - name: results
                  mountPath: /results
                - name: tmp
                  mountPath: /tmp
          volumes:
            - name: results
              persistentVolumeClaim:
                claimName: coup-batch
            - name: tmp # the nodes' data
              emptyDir: {}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: coup-batch-report
spec:
  schedule: "0 7 * * *" # after the profile's budget
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0 # its exit code is the verdict
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: coup
              image: mystore-test:1
              command: [coup, merge, /results]
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: results
                  mountPath: /results
          volumes:
            - name: results
              persistentVolumeClaim:
                claimName: coup-batch
