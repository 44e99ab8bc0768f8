package kubeapi

import (
	"slices"
	"strings"
	"time"
)

// Metadata holds the fields that all objects have. Like the other types in this file, it has only those that coup
// reads.
type Metadata struct {
	Name, Namespace, UID, ResourceVersion string
	Labels                                map[string]string
	OwnerReferences                       []Owner
	DeletionTimestamp                     string
	DeletionGracePeriodSeconds            int
}

func (m Metadata) metadata() Metadata { return m }

// An Owner is an object that another one belongs to.
type Owner struct {
	Kind, UID  string
	Controller bool
}

// A Pod is a pod.
type Pod struct {
	Metadata `json:"metadata"`
	Spec     struct {
		Containers, InitContainers, EphemeralContainers []Container
		RestartPolicy, NodeName                         string
		TerminationGracePeriodSeconds                   int
		SecurityContext                                 SecurityContext
		HostNetwork, HostPID, ShareProcessNamespace     bool
		Volumes                                         []Volume
	}
	Status struct {
		Phase, PodIP string
		Reason       string // why the kubelet has ended the pod, such as "Evicted"
		PodIPs       []struct{ IP string }
		Conditions   []struct{ Type, Status string }

		ContainerStatuses, InitContainerStatuses, EphemeralContainerStatuses []ContainerStatus
	}
}

// A Volume is a volume of a pod.
type Volume struct {
	PersistentVolumeClaim struct{ ClaimName string }
}

// A Container is the specification of a container.
type Container struct {
	Name, Image   string
	RestartPolicy string
	Ports         []Port
	Lifecycle     struct{ PreStop any }

	Env             []Variable
	SecurityContext SecurityContext

	LivenessProbe, StartupProbe *Probe
}

// A Variable is an environment variable of a container.
type Variable struct{ Name string }

// A SecurityContext holds the security settings of a pod or of a container.
type SecurityContext struct {
	RunAsUser int // 0 if it is not set
}

// A Probe is a check whose failure makes the kubelet restart a container. The API server fills in the defaults, except
// for the grace period, which is then the pod's.
type Probe struct {
	Exec      any // nil for a probe over the network
	TCPSocket any // nil unless it only opens a connection

	PeriodSeconds, TimeoutSeconds, FailureThreshold, TerminationGracePeriodSeconds int
}

// A Port is a port that a container declares.
type Port struct {
	Name          string
	ContainerPort int
}

// A ContainerStatus describes the current and the previous instance of a container.
type ContainerStatus struct {
	Name, ContainerID string
	State, LastState  ContainerState
	Started           bool // the current instance has passed its startup probe
}

// ID returns the runtime's ID of the current instance, without the name of the runtime.
func (s ContainerStatus) ID() string {
	_, id, _ := strings.Cut(s.ContainerID, "://")
	return id
}

// A ContainerState has at most one field set.
type ContainerState struct {
	Running    *struct{}
	Waiting    *struct{ Reason, Message string }
	Terminated *Termination
}

// A Termination describes how a container exited.
type Termination struct {
	ContainerID, Reason, Message string
	ExitCode                     int
	StartedAt, FinishedAt        time.Time
}

// Path returns the path of the pod, or of one of its subresources.
func (p Pod) Path(subresource ...string) string {
	return Path(p.Namespace, append([]string{"pods", p.Name}, subresource...)...)
}

// Terminating reports whether the pod has been deleted.
func (p Pod) Terminating() bool { return p.DeletionTimestamp != "" }

// Ended reports whether the pod's containers have stopped for good.
func (p Pod) Ended() bool { return p.Status.Phase == "Failed" || p.Status.Phase == "Succeeded" }

// EndedByKubelet reports whether the pod has ended for a reason other than the exit of its containers, such as an
// eviction or the shutdown of its machine.
func (p Pod) EndedByKubelet() bool {
	return p.Ended() && (p.Status.Reason != "" || p.Spec.RestartPolicy == "Always")
}

// Controller returns the owner that replaces the pod. Its Kind is empty if there is none.
func (p Pod) Controller() Owner {
	for _, owner := range p.OwnerReferences {
		if owner.Controller {
			return owner
		}
	}
	return Owner{}
}

// Claims returns the names of the pod's PersistentVolumeClaims.
func (p Pod) Claims() (names []string) {
	for _, v := range p.Spec.Volumes {
		if name := v.PersistentVolumeClaim.ClaimName; name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Containers returns the containers that run for the pod's lifetime, which includes native sidecars.
func (p Pod) Containers() []Container {
	once := func(c Container) bool { return c.RestartPolicy != "Always" }
	return slices.Concat(p.Spec.Containers, slices.DeleteFunc(slices.Clone(p.Spec.InitContainers), once))
}

// StatusOf returns the status of a container of any kind. It is zero if the kubelet has reported none.
func (p Pod) StatusOf(container string) ContainerStatus {
	for _, all := range [][]ContainerStatus{p.Status.ContainerStatuses, p.Status.InitContainerStatuses,
		p.Status.EphemeralContainerStatuses} {
		if i := slices.IndexFunc(all, func(s ContainerStatus) bool { return s.Name == container }); i >= 0 {
			return all[i]
		}
	}
	return ContainerStatus{}
}

// Running reports whether the pod has an address and all of its Containers run.
func (p Pod) Running() bool {
	return p.Status.PodIP != "" &&
		!slices.ContainsFunc(p.Containers(), func(c Container) bool { return p.StatusOf(c.Name).State.Running == nil })
}

// Ready reports whether the pod passes its readiness probes.
func (p Pod) Ready() bool {
	return slices.Contains(p.Status.Conditions, struct{ Type, Status string }{"Ready", "True"})
}

// An Event reports something that happened to an object.
type Event struct {
	Metadata              `json:"metadata"`
	InvolvedObject        struct{ Kind, Name, UID, FieldPath string }
	Type, Reason, Message string
	LastTimestamp         time.Time // of its latest occurrence, in whole seconds of the reporter's clock
}

// A Service is a Service.
type Service struct {
	Metadata `json:"metadata"`
	Spec     struct{ ClusterIPs []string }
}

// An EndpointSlice lists some of the pods behind a Service.
type EndpointSlice struct {
	Metadata  `json:"metadata"`
	Ports     []struct{ Port int }
	Endpoints []Endpoint
}

// An Endpoint is a pod behind a Service.
type Endpoint struct {
	Addresses  []string
	Conditions struct{ Ready *bool } // nil means ready
	TargetRef  struct{ UID string }
}
