# PostgreSQL with CloudNativePG's default replication. A partitioned primary keeps accepting commits after the operator
# has promoted a replica: https://github.com/cloudnative-pg/cloudnative-pg/issues/7407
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
    pg_hba:
      - host postgres postgres 127.0.0.1/32 trust # coup's clients connect from inside the pod
