# Lets coup's helpers in the nodes' pods send probes to each other. Replace both selectors with the labels that
# you pass to --pods.
#
# Apply this file only if another NetworkPolicy already restricts the pods' egress. Otherwise it would become their only
# egress policy, and block all their other outgoing connections.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coup-egress
spec:
  podSelector:
    matchLabels: {app: orders}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels: {app: orders}
      ports:
        - {protocol: UDP, port: 4900} # proves partitions and other network faults
        - {protocol: TCP, port: 4900} # proves faults of connections
        - {protocol: TCP, port: 4902} # proves a partition from the control plane
