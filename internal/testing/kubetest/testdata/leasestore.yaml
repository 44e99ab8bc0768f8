# The store of ../leasestore. Like Patroni with bypass_api_service, it connects to the API server's own address.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: leader
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: leasestore
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: leasestore
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leasestore}
subjects:
  - {kind: ServiceAccount, name: default, namespace: leasestore}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shared
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leasestore
spec:
  serviceName: leasestore
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: leasestore}
  template:
    metadata:
      labels: {app: leasestore}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: leasestore
          image: coup/leasestore:test
          args:
            - -name=$(POD)
            - -lease=https://10.99.0.1:6443/apis/coordination.k8s.io/v1/namespaces/leasestore/leases/leader
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - containerPort: 4100
          readinessProbe:
            tcpSocket: {port: 4100}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: shared}
