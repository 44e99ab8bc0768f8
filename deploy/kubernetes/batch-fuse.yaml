# A patch that gives the shards of batch.yaml /dev/fuse, for power loss, disk faults and crash points:
#   kubectl patch cronjob coup-batch --patch-file batch-fuse.yaml
# Without a device plugin, only a privileged container may open a device. coup still runs as an ordinary user.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: coup-batch
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - name: coup
              securityContext:
                privileged: true
                allowPrivilegeEscalation: true # privileged implies it
