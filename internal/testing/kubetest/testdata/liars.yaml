# The store of internal/testing/liars with the bug "alone": a node that cannot reach the leader acts as a second leader.
apiVersion: v1
kind: Service
metadata:
  name: leader
spec:
  clusterIP: 10.96.0.10 # the store would take a slow name lookup for a partition
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: liars-1}
  ports:
    - port: 4100
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: liars
spec:
  serviceName: liars
  replicas: 3
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: liars}
  template:
    metadata:
      labels: {app: liars}
    spec:
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
      containers:
        - name: liars
          image: coup/liars:test
          args:
            - node
            - -id=n$(NUMBER)
            - -peers=http://10.96.0.10:4100
            - -data=/data
            - -lie=alone
          env:
            - name: NUMBER
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          ports:
            - containerPort: 4100
          readinessProbe:
            tcpSocket: {port: 4100}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
