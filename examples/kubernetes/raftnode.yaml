# Three raftnodes. Nothing here is specific to coup:
#   coup run --env kubernetes --namespace test --pods app=raftnode --ptrace
apiVersion: v1
kind: Service
metadata:
  name: raftnode
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other before they are ready
  selector: {app: raftnode}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raftnode
spec:
  serviceName: raftnode
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: raftnode}
  template:
    metadata:
      labels: {app: raftnode}
    spec:
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
      containers:
        - name: raftnode
          image: coup/raftnode:test
          args:
            - --id=$(POD)
            - --peers=raftnode-0=raftnode-0.raftnode,raftnode-1=raftnode-1.raftnode,raftnode-2=raftnode-2.raftnode
            - --data=/data
            - --bootstrap
            - --insecure # any pod that reaches the nodes has full access
            - --listen-http=0.0.0.0:4100 # for a while, a new pod's name may still resolve to the old one
            - --listen-bus=0.0.0.0:4200
            - --listen-gossip=0.0.0.0:4300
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
