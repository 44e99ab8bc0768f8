package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/internal/process"
)

// ImageVariable names the environment variable that holds the default for Pods.HelperImage.
const ImageVariable = "COUP_HELPER_IMAGE"

// An Environment tests the pods that Pods selects. It is not safe for concurrent use.
type Environment struct {
	Pods cluster.Pods
	// NoWait reports pods that are starting or terminating at once, instead of waiting for them.
	NoWait bool
	// NoTrial keeps Capabilities from adding containers to pods. The helper image and the kernels then stay untested.
	NoTrial bool

	connect  func() *kubeapi.Client // replaces kubectl in tests
	patience time.Duration          // replaces trialPatience in tests
	checked  *survey                // the result of Capabilities
}

func (e *Environment) open() *kubeapi.Client {
	if e.connect != nil {
		return e.connect()
	}
	return kubeapi.Open(e.Pods.Context)
}

var objectName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// Validate returns an error unless s selects some pods. An empty selector would select all.
func Validate(s cluster.Pods) error {
	switch operator := operatorOf(s); {
	case s.Namespace == "" || strings.TrimSpace(s.Labels) == "":
		return errors.New("--namespace and --pods must select the nodes, as in --namespace test --pods app=store")
	case !objectName.MatchString(s.Namespace):
		return fmt.Errorf("--namespace: %q is not the name of a namespace", s.Namespace)
	case s.Service != "" && !objectName.MatchString(s.Service):
		return fmt.Errorf("--service: %q is not the name of a Service", s.Service)
	case s.Operator != "" && (!objectName.MatchString(operator.Namespace) || strings.TrimSpace(operator.Labels) == ""):
		return fmt.Errorf("--operator: %q is not of the form NAMESPACE/LABELS, as in operators/app=controller", s.Operator)
	}
	return nil
}

// PinContext fills in the current context, so that the run and its replays keep to one cluster.
func (e *Environment) PinContext(ctx context.Context) (err error) {
	if e.Pods.Context == "" {
		e.Pods.Context, err = kubeapi.CurrentContext(ctx)
	}
	return err
}

// Count returns the number of nodes.
func (e *Environment) Count(ctx context.Context) (int, error) {
	api := e.open()
	defer api.Close()
	pods, err := listNodes(ctx, api, e.Pods)
	if firstError(pods, checkRunning) != nil { // a pod and its successor may both be listed
		found := e.awaitSurvey(ctx, api, 0)
		pods, err = found.pods, cluster.RequireCapabilities(found.capabilities)
	}
	return len(pods), err
}

// Capabilities checks all requirements of a run. If they are met, it calls announce with a description of the pods, and
// then tries helpers in some of them. Later calls return the same result.
func (e *Environment) Capabilities(ctx context.Context, announce func(string)) []cluster.Capability {
	if e.checked != nil {
		return e.checked.capabilities
	}
	if err := e.PinContext(ctx); err != nil {
		return []cluster.Capability{cluster.NewCapability("kubectl", false, "",
			"install kubectl 1.25 or later, and log in to the cluster", err)}
	}
	api := e.open()
	defer api.Close()
	found := e.awaitSurvey(ctx, api, 0)
	usable := cluster.RequireCapabilities(found.capabilities) == nil
	if usable {
		announce(describe(e.Pods, found.pods))
	}
	if usable && !e.NoTrial {
		found.try(ctx, api, e.Pods, cmp.Or(e.patience, trialPatience))
	}
	e.checked = &found
	return found.capabilities
}

func describe(s cluster.Pods, pods []kubeapi.Pod) string {
	var names []string
	for i, p := range pods {
		names = append(names, fmt.Sprintf("%s (n%d)", p.Name, i+1))
	}
	text := fmt.Sprintf("context %s, namespace %s, pods %s", cmp.Or(s.Context, "of this pod"), s.Namespace,
		strings.Join(names, ", "))
	if s.Operator != "" {
		text += ", operator " + s.Operator
	}
	return text
}

// poller returns a function that gets the latest state of a pod, at most a few times per second.
func poller(ctx context.Context, api *kubeapi.Client, p kubeapi.Pod) func() (kubeapi.Pod, error) {
	var next time.Time
	return func() (now kubeapi.Pod, err error) {
		if err := process.Sleep(ctx, time.Until(next)); err != nil {
			return p, err
		}
		next = time.Now().Add(eagerBeat)
		if err := api.Get(ctx, p.Path(), &now); err != nil {
			return p, err
		}
		if now.UID != p.UID {
			return p, fmt.Errorf("the pod %s has been replaced", p.Name)
		}
		return now, nil
	}
}

// DryRun returns a cluster that is never started, and can only be queried for its capabilities. It reflects the pods if
// Capabilities has been called.
func (e *Environment) DryRun(_ context.Context, count int, runs cluster.Software) cluster.Cluster {
	found := cmp.Or(e.checked, &survey{})
	network := packet.DryRun(func(context.Context) ([]cluster.Capability, error) {
		if e.checked == nil {
			return nil, errors.New("a test of the pods' kernel, which `coup doctor --env kubernetes` runs")
		}
		return slices.Clone(found.capabilities), cluster.RequireCapabilities(found.capabilities)
	})
	c := exposed{&attached{Cluster: nodes.DryRun[*node](Name, count, runs), Network: network, limits: found.limits}}
	if e.NoTrial {
		return untried{c, found.noNetwork()}
	}
	return c
}

// untried is a cluster whose kernel has not been tested, and is assumed to support all network faults.
type untried struct {
	exposed
	noNetwork error // why the helpers could not inject them even so
}

func (u untried) Degrades(context.Context, cluster.Disturbance) error { return u.noNetwork }
func (u untried) Intercepts(context.Context) error                    { return u.noNetwork }
