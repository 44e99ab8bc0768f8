package cluster

import (
	"context"
	"time"
)

// Pods selects the running pods of a Kubernetes cluster that are the nodes, and says how coup may access them.
type Pods struct {
	Context   string `json:"context,omitempty"` // of the kubeconfig; empty means the current one
	Namespace string `json:"namespace"`
	Labels    string `json:"labels"` // a label selector, such as "app=store"
	// HelperImage is the image of coup's ephemeral containers. It has coup at /coup.
	HelperImage string `json:"helper_image"`
	Service     string `json:"service,omitempty"`  // a Service that clients may use as well
	Operator    string `json:"operator,omitempty"` // NAMESPACE/LABELS of the operator's pods, which faults may then kill
	// Ptrace gives the helpers SYS_PTRACE, without which they cannot pause or kill the first process of a container.
	Ptrace bool `json:"ptrace,omitempty"`
}

// PodEventsLog is the name of the file in a node's directory that lists the events of its pods.
const PodEventsLog = "pod.events.log"

// SidecarLogSuffix ends the names of the logs of a pod's containers other than the system's own. A crash in such a log
// does not count against the node. No container can have a plus sign in its name.
const SidecarLogSuffix = "+sidecar.log"

// A PodState is what was observed of a pod that a fault acted on.
type PodState struct {
	Node string `json:"node,omitempty"` // empty for a pod of the operator
	Name string `json:"name"`
	UID  string `json:"uid"`
	// State is PodRunning, PodTerminating or PodKilled.
	State string `json:"state"`
}

// The values of PodState.State.
const (
	PodRunning     = "running"
	PodTerminating = "terminating" // the kubelet has begun to stop its containers, or has removed it
	PodKilled      = "killed"      // its processes have received SIGKILL and are gone
)

// A ControlPlaneProbe is the result of testing the connections between a pod and the control plane.
type ControlPlaneProbe struct {
	API Passage `json:"api"` // a connection from the pod to the API server's Service
	// Direct is a connection from the pod to the API server's own address. It is empty if coup may not read that.
	Direct Passage `json:"direct,omitempty"`
	// Outbound is a connection from the pod that its packet filter treats like those to any address but a node's.
	// It is empty if it was not probed.
	Outbound Passage `json:"outbound,omitempty"`
	// Inbound is a connection to the pod that its packet filter treats like those of the operator and the kubelet.
	Inbound Passage `json:"inbound"`
}

// A PodBreaker injects the faults that only Kubernetes has.
type PodBreaker interface {
	// Replaceable returns nil if a deleted pod is replaced by one with the same data. Otherwise the error gives the
	// reason and a remedy.
	Replaceable() error
	// DeletePod deletes or evicts a node's pod, and returns once the pod is being shut down. The error is a
	// *RefusedError if the cluster refuses, as for a disruption budget, and the pod is untouched.
	DeletePod(ctx context.Context, node string, evict bool) (PodState, error)
	// AwaitReplacement waits until the node runs in a pod other than old.
	AwaitReplacement(ctx context.Context, old PodState) (PodState, error)

	// BlockControlPlane partitions a node from everything but the other nodes and coup's clients, or ends that
	// partition.
	BlockControlPlane(ctx context.Context, node string, blocked bool) error
	ProbeControlPlane(ctx context.Context, node string) (ControlPlaneProbe, error)

	// OperatorKillable returns nil if the operator can be killed. Otherwise the error gives the reason and a remedy.
	OperatorKillable() error
	// ArmOperatorKill does the slow preparations for killing the operator, and returns a function that kills it.
	// disarm must be called in any case.
	ArmOperatorKill(ctx context.Context) (kill func(context.Context) ([]PodState, error), disarm func(), err error)
	// AwaitOperator waits until new pods have replaced the killed ones and are ready.
	AwaitOperator(ctx context.Context, killed []PodState) ([]PodState, error)
}

// A Lapse is a period in which the faults of a node may not have been active, because the node was restarted by a
// supervisor that coup does not control.
type Lapse struct {
	Node        string
	From, Until time.Time // Until is zero while it lasts
	Network     bool      // the node may have run without its packet rules
	Process     bool      // the node may have run although coup had paused or killed it
	Why         string
}

// A Supervised is a cluster whose nodes are restarted by a supervisor, and which coup reaches only through that
// supervisor's API. Its methods return at once.
type Supervised interface {
	// RestartTime is how long a restart may take.
	RestartTime() time.Duration
	// Lapses returns the lapses that had not ended by a given time.
	Lapses(since time.Time) []Lapse
	// Unreachable reports whether coup's own connection to some node is down. Failures of clients then say nothing
	// about the system.
	Unreachable() bool
	// Failure returns why coup has lost control of the cluster, or nil.
	Failure() error
	// Notes returns complete sentences for the scope of the verdict.
	Notes() []string
}
