# PostgreSQL with CloudNativePG. A commit waits for a replica, so a partitioned primary cannot acknowledge it.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: orders
spec:
  instances: 3
  imageName: coup/postgresql:15 # omit it to use the operator's default image
  resources:
    requests: {cpu: 200m}
  storage:
    size: 1Gi
  postgresql:
    synchronous:
      method: any
      number: 1
    parameters:
      max_connections: "400" # a waiting commit holds its connection
    pg_hba:
      - host postgres postgres 127.0.0.1/32 trust # coup's clients connect from inside the pod
