# The permissions that `coup run --env kubernetes` needs, all within one namespace. Apply this file in the namespace of
# the pods, and in that of the operator if you pass --operator. Then bind the Role to the user who runs coup.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: coup
rules:
  # Read the opt-in label. A Role grants this only for its own namespace.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  # Follow the pods, and delete them to kill a node.
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  # Add the helpers, and connect to them. The verb for exec depends on the version of Kubernetes.
  - {apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [patch]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
  # Copy logs and events into the run's directory.
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch]}
  # Follow --service, and keep the Services of the nodes reachable during partition-control-plane.
  - {apiGroups: [""], resources: [services], verbs: [list]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
