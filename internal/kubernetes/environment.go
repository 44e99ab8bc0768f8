package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/internal/kubernetes/helper"
	"coup/internal/kubernetes/kubeapi"
	"coup/internal/process"
)

// ImageVariable names the environment variable that holds the default for Pods.HelperImage.
const ImageVariable = "COUP_HELPER_IMAGE"

// An Environment tests the pods that Pods selects. It is not safe for concurrent use.
type Environment struct {
	Pods cluster.Pods
	// NoWait reports pods that are starting or terminating at once, instead of waiting for them.
	NoWait bool
	// NoTrial keeps Capabilities from adding a container to a pod. The helper image and the kernel then stay untested.
	NoTrial bool

	connect func() *kubeapi.Client // replaces kubectl in tests
	checked *survey                // the result of Capabilities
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
// then tests the helper image and the kernel's features in the first pod. Later calls return the same result.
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
		features, err := tryHelper(ctx, api, e.Pods.HelperImage, found.pods[0])
		found.add("helper", false, "it runs in "+found.pods[0].Name,
			"name an image that the cluster can pull, with a static build of this coup at /coup", err)
		found.capabilities = append(found.capabilities, features...)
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

// tryHelper runs a container that tests the kernel of a pod's machine with unassigned addresses, and exits.
func tryHelper(ctx context.Context, api *kubeapi.Client, image string, p kubeapi.Pod) ([]cluster.Capability, error) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	name, current := newName(trialPrefix), poller(ctx, api, p)
	if err := addEphemeral(ctx, api, p, false, ephemeral(image, name, helper.Features, []string{"NET_ADMIN"}, nil)); err != nil {
		return nil, err
	}
	if err := await(ctx, func() (bool, error) {
		now, err := current()
		if exit := now.StatusOf(name).State.Terminated; err != nil || exit != nil && exit.ExitCode == 0 {
			return true, err
		}
		return false, helperFailure(now, name)
	}); err != nil {
		return nil, err
	}
	var output []byte
	if err := api.Get(ctx, p.Path("log")+"?container="+url.QueryEscape(name), &output); err != nil {
		return nil, err
	}
	var report helper.Report
	if err := json.Unmarshal(output, &report); err != nil {
		return nil, fmt.Errorf("/coup in %s printed %q", image, cluster.SummarizeOutput(string(output)))
	}
	return report.Features, checkProtocol(image, report.Protocol)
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
		return untried{c}
	}
	return c
}

// untried is a cluster whose kernel has not been tested, and is assumed to support all network faults.
type untried struct{ exposed }

func (untried) Degrades(context.Context, cluster.Disturbance) error { return nil }
func (untried) Intercepts(context.Context) error                    { return nil }
