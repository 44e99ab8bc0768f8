# Lets coup's helpers in the nodes' pods receive each other's probes. Replace both selectors with the labels that
# you pass to --pods.
#
# Apply this file only if another NetworkPolicy already restricts the pods' ingress. Otherwise it would become their only
# ingress policy, and block all their other incoming connections.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coup-ingress
spec:
  podSelector:
    matchLabels: {app: orders}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: orders}
      ports:
        - {protocol: UDP, port: 4900} # proves partitions and other network faults
        - {protocol: TCP, port: 4900} # proves faults of connections
        - {protocol: TCP, port: 4902} # proves a partition from the control plane
