package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/internal/process"
)

// The label that a namespace needs before coup touches its pods.
const (
	OptInLabel = "coup.test/faults"
	OptInValue = "allowed"
)

// surveyInterval is the pause between two surveys of pods that are unsettled.
const surveyInterval = time.Second

// A permission is a verb on a resource.
type permission struct{ verb, group, resource string }

// permissions lists what deploy/kubernetes/role.yaml grants. The last three are for Services: --service needs two,
// and a run without it can do without all.
var permissions = []permission{
	{"get", "", "namespaces"}, {"get", "", "pods"}, {"list", "", "pods"}, {"watch", "", "pods"}, {"delete", "", "pods"},
	{"patch", "", "pods/ephemeralcontainers"}, {"get", "", "pods/exec"}, {"create", "", "pods/exec"},
	{"get", "", "pods/log"}, {"create", "", "pods/eviction"}, {"list", "", "events"}, {"watch", "", "events"},
	{"list", "discovery.k8s.io", "endpointslices"}, {"watch", "discovery.k8s.io", "endpointslices"},
	{"list", "", "services"},
}

// limits holds the reasons why some faults are impossible. Each completes the sentence "NAME needs ...".
type limits struct {
	signals, replacement, operator, network error
	privilege                               privilege // of the nodes' helpers
}

// Cuttable returns nil if the nodes can be partitioned.
func (l limits) Cuttable() error { return l.network }

// noNetwork is like Cuttable, but its error is a whole clause.
func (l limits) noNetwork() error {
	if l.network != nil {
		return fmt.Errorf("network faults need %w", l.network)
	}
	return nil
}

// Pausable returns nil if the nodes can be paused.
func (l limits) Pausable() error { return l.signals }

// Killable returns nil if the nodes can be killed.
func (l limits) Killable() error { return cmp.Or(l.signals, l.replacement) }

// Replaceable implements cluster.PodBreaker.
func (l limits) Replaceable() error { return l.replacement }

// OperatorKillable implements cluster.PodBreaker.
func (l limits) OperatorKillable() error { return l.operator }

// A survey is the result of checking everything that a run needs. It changes nothing in the cluster.
type survey struct {
	limits
	pods         []kubeapi.Pod // the nodes, in order
	capabilities []cluster.Capability
	unsettled    bool // some pod is starting or terminating, or the Service is between two pods
}

func (s *survey) add(name string, optional bool, detail, remedy string, err error) {
	s.capabilities = append(s.capabilities, cluster.NewCapability(name, optional, detail, remedy, err))
}

func podsPath(s cluster.Pods) string {
	return kubeapi.Selecting(kubeapi.Path(s.Namespace, "pods"), s.Labels)
}

// operatorOf returns the settings that select the operator's pods instead of the nodes.
func operatorOf(s cluster.Pods) cluster.Pods {
	s.Namespace, s.Labels, _ = strings.Cut(s.Operator, "/")
	s.Service = ""
	return s
}

// isNode reports whether a pod with the right labels is a server, unlike the pods of the Jobs that set it up.
func isNode(p kubeapi.Pod) bool {
	return p.Controller().Kind != "Job" && !p.Ended()
}

// listNodes returns the selected pods in the order of their names, with store-2 before store-10.
func listNodes(ctx context.Context, api *kubeapi.Client, s cluster.Pods) ([]kubeapi.Pod, error) {
	pods, err := kubeapi.List[kubeapi.Pod](ctx, api, podsPath(s))
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(pods, func(p kubeapi.Pod) bool { return !isNode(p) })
	if len(pods) == 0 {
		return nil, fmt.Errorf("no pod in the namespace %s has the labels %s", s.Namespace, s.Labels)
	}
	slices.SortFunc(pods, func(a, b kubeapi.Pod) int {
		stem := func(p kubeapi.Pod) string { return strings.TrimRight(p.Name, "0123456789") }
		return cmp.Or(strings.Compare(stem(a), stem(b)), len(a.Name)-len(b.Name), strings.Compare(a.Name, b.Name))
	})
	return pods, nil
}

// checkIsolation returns an error if a fault in a pod could affect its whole machine.
func checkIsolation(p kubeapi.Pod) error {
	switch {
	case p.Spec.HostNetwork:
		return fmt.Errorf("%s uses the host's network, where a partition would hit the whole machine", p.Name)
	case p.Spec.HostPID:
		return fmt.Errorf("%s uses the host's PID namespace, where a helper could signal any process", p.Name)
	}
	return nil
}

// checkRunning returns an error if a pod is terminating or does not run yet.
func checkRunning(p kubeapi.Pod) error {
	if p.Terminating() {
		return fmt.Errorf("%s is terminating", p.Name)
	} else if !p.Running() {
		return fmt.Errorf("%s is not running (%s)", p.Name, whyNotRunning(p))
	}
	return nil
}

// checkController returns one of the limits if nothing would replace a deleted pod.
func checkController(p kubeapi.Pod) error {
	if p.Controller().Kind == "" {
		return fmt.Errorf("pods that are replaced, but %s has no controller", p.Name)
	}
	return nil
}

// checkOptIn returns an error unless a namespace has OptInLabel.
func checkOptIn(ctx context.Context, api *kubeapi.Client, name string) error {
	var namespace struct{ Metadata kubeapi.Metadata }
	if err := api.Get(ctx, kubeapi.Path(name), &namespace); err != nil {
		return err
	}
	if namespace.Metadata.Labels[OptInLabel] != OptInValue {
		return fmt.Errorf("the namespace %s lacks the label %s=%s", name, OptInLabel, OptInValue)
	}
	return nil
}

func optInRemedy(namespace string) string {
	return fmt.Sprintf("if its pods may be broken, run `kubectl label namespace %s %s=%s`", namespace, OptInLabel, OptInValue)
}

func checkPermissions(ctx context.Context, api *kubeapi.Client, s cluster.Pods) error {
	needed := permissions[:len(permissions)-1]
	if s.Service == "" {
		needed = needed[:len(needed)-2]
	}
	denied, failures := make([]string, len(needed)), make([]error, len(needed))
	var group sync.WaitGroup
	for i, p := range needed {
		group.Go(func() {
			allowed, err := api.Allowed(ctx, s.Namespace, p.verb, p.group, p.resource)
			if failures[i] = err; !allowed {
				denied[i] = p.verb + " " + p.resource
			}
		})
	}
	group.Wait()
	if err := cmp.Or(failures...); err != nil {
		return err
	}
	if denied = slices.DeleteFunc(denied, func(text string) bool { return text == "" }); len(denied) > 0 {
		return fmt.Errorf("in the namespace %s, you may not %s", s.Namespace, strings.Join(denied, ", "))
	}
	return nil
}

// firstError returns the first error that check finds in a pod.
func firstError(pods []kubeapi.Pod, check func(kubeapi.Pod) error) error {
	for _, p := range pods {
		if err := check(p); err != nil {
			return err
		}
	}
	return nil
}

// awaitSurvey is like survey, but waits for up to attachTime while the pods are unsettled or fewer than count, as they
// are after an earlier run. It does not wait if a requirement is missing that does not depend on that.
func (e *Environment) awaitSurvey(ctx context.Context, api *kubeapi.Client, count int) survey {
	lasting := func(c cluster.Capability) bool {
		return !c.OK && !c.Optional &&
			!slices.Contains([]string{"pods", "other runs", "admission", "service"}, strings.TrimPrefix(c.Name, "operator "))
	}
	for begun := time.Now(); ; {
		found := e.survey(ctx, api)
		if e.NoWait || !found.unsettled && len(found.pods) >= count || slices.ContainsFunc(found.capabilities, lasting) ||
			time.Since(begun) > attachTime || process.Sleep(ctx, surveyInterval) != nil {
			return found
		}
	}
}

// survey checks all requirements, and goes on after a failure as far as it can.
func (e *Environment) survey(ctx context.Context, api *kubeapi.Client) (found survey) {
	s := e.Pods
	var version struct{ GitVersion string }
	err := api.Get(ctx, "/version", &version)
	found.add("API server", false, fmt.Sprintf("%s, context %s", version.GitVersion, cmp.Or(s.Context, "of this pod")),
		"install kubectl, log in, and check --context with `kubectl get pods`", err)
	reachable := err == nil
	found.add("selection", false, s.Labels+" in "+s.Namespace, "pass --namespace and --pods", Validate(s))
	err = nil
	if s.HelperImage == "" {
		err = errors.New("none is named")
	}
	found.add("helper image", false, s.HelperImage,
		"build an image with coup at /coup, and pass it with --helper-image or $"+ImageVariable, err)
	found.operator = errors.New("the operator's pods: name them with --operator")
	if !reachable || Validate(s) != nil {
		return found
	}
	found.pods = found.inspect(ctx, api, s, "")
	if len(found.pods) > 0 {
		found.choosePrivilege(ctx, api, s)
	}
	if len(found.pods) > 0 && found.signals == nil {
		found.signals = signalsError(s, found.pods)
		found.add("signals", true, "pause and kill the pods' processes", "pass --ptrace", found.signals)
	}
	found.replacement = firstError(found.pods, func(p kubeapi.Pod) error {
		if err := checkController(p); err != nil || len(p.Claims()) > 0 {
			return err
		}
		return fmt.Errorf("pods that keep their data when they are replaced, but %s has no PersistentVolumeClaim", p.Name)
	})
	if len(found.pods) > 0 {
		found.add("replacement", true, "kill, delete and evict pods", "give each pod a controller and a persistent volume",
			found.replacement)
	}
	if s.Service != "" {
		found.add("service", false, s.Service, "pass a Service of the selected pods to --service",
			found.checkService(ctx, api, s))
	}
	if s.Operator != "" {
		pods := found.inspect(ctx, api, operatorOf(s), "operator ")
		if len(pods) > 0 {
			found.add("operator admission", false, admitted, privilegeRemedy(operatorOf(s).Namespace),
				checkAdmission(ctx, api, s, pods[0], rootOnly))
		}
		found.operator = cmp.Or(firstError(pods, checkController), signalsError(s, pods))
	}
	return found
}

// checkService returns an error unless the Service leads to one of the nodes. Clients can reach no other pod.
func (found *survey) checkService(ctx context.Context, api *kubeapi.Client, s cluster.Pods) error {
	all, err := kubeapi.List[kubeapi.EndpointSlice](ctx, api, endpointsPath(s))
	if err != nil {
		return err
	} else if len(all) == 0 {
		return fmt.Errorf("there is no Service %s with endpoints in the namespace %s", s.Service, s.Namespace)
	}
	empty := true
	for _, slice := range all {
		for _, e := range slice.Endpoints {
			if slices.ContainsFunc(found.pods, func(p kubeapi.Pod) bool { return p.UID == e.TargetRef.UID }) {
				return nil
			}
			empty = false
		}
	}
	found.unsettled = found.unsettled || empty && len(found.pods) > 0 // as during a failover
	return fmt.Errorf("no endpoint of the Service %s is one of the selected pods", s.Service)
}

func signalsError(s cluster.Pods, pods []kubeapi.Pod) error {
	return firstError(pods, func(p kubeapi.Pod) error {
		if canSignal(s, p) {
			return nil
		}
		return fmt.Errorf("--ptrace, because only a tracer can signal the first process of a container in %s", p.Name)
	})
}

// inspect checks a namespace and its selected pods, and returns them. prefix distinguishes the operator's.
func (found *survey) inspect(ctx context.Context, api *kubeapi.Client, s cluster.Pods, prefix string) []kubeapi.Pod {
	err := checkOptIn(ctx, api, s.Namespace)
	remedy := optInRemedy(s.Namespace)
	if kubeapi.HasCode(err, http.StatusNotFound, http.StatusForbidden) {
		remedy = "correct the name of the namespace, or get the permission to read it"
	}
	found.add(prefix+"opt-in", false, "the namespace "+s.Namespace+" allows faults", remedy, err)
	found.add(prefix+"permissions", false, "those of the Role coup",
		"apply deploy/kubernetes/role.yaml in that namespace, and bind it to your user", checkPermissions(ctx, api, s))
	pods, err := listNodes(ctx, api, s)
	var names []string
	for _, p := range pods {
		names = append(names, p.Name)
	}
	notRunning := firstError(pods, checkRunning)
	found.unsettled = found.unsettled || notRunning != nil
	found.add(prefix+"pods", false, strings.Join(names, " "), "compare with `kubectl get pods --show-labels`",
		cmp.Or(err, notRunning))
	if len(pods) == 0 {
		return nil
	}
	found.add(prefix+"isolation", false, "no pod shares its machine's network or processes",
		"select only pods without hostNetwork and hostPID", firstError(pods, checkIsolation))
	found.add(prefix+"other runs", false, "none",
		fmt.Sprintf("wait for that run; if it was killed, wait %v or run `coup clean --env %s`", helper.Lease, Name),
		firstError(pods, func(p kubeapi.Pod) error {
			if len(runningServers(p)) > 0 {
				return fmt.Errorf("%s has the helper of another run", p.Name)
			}
			return nil
		}))
	return pods
}

const admitted = "the pods accept coup's ephemeral containers"

func privilegeRemedy(namespace string) string {
	return fmt.Sprintf("allow root with NET_ADMIN and SYS_PTRACE, as with `kubectl label --overwrite namespace %s "+
		"pod-security.kubernetes.io/enforce=privileged`; on OpenShift, your user needs the SCC privileged", namespace)
}

// checkAdmission returns an error unless a pod would accept helpers with a privilege.
func checkAdmission(ctx context.Context, api *kubeapi.Client, s cluster.Pods, p kubeapi.Pod, level privilege) error {
	s.HelperImage = cmp.Or(s.HelperImage, "coup")
	name := newName(serverPrefix)
	specs := []kubeapi.Object{serverSpec(s, p, name, level)}
	if !p.Spec.ShareProcessNamespace {
		target := kubeapi.ContainerStatus{Name: p.Spec.Containers[0].Name, ContainerID: "://0"}
		specs = append(specs, guardSpec(s, p, name, target, level))
	}
	return addEphemeral(ctx, api, p, true, specs...)
}

// choosePrivilege finds the highest privilege that the nodes' pods admit, and the limits that follow from it.
func (found *survey) choosePrivilege(ctx context.Context, api *kubeapi.Client, s cluster.Pods) {
	var refusal, err error
	for level := privileged; level <= unprivileged; level++ {
		if err = checkAdmission(ctx, api, s, found.pods[0], level); err == nil {
			found.privilege = level
		}
		// A passing error must not cost a run its faults.
		if !kubeapi.IsRejection(err) || kubeapi.IsTemporary(err) ||
			kubeapi.HasCode(err, http.StatusUnauthorized, http.StatusNotFound, http.StatusConflict) {
			break
		}
		refusal = cmp.Or(refusal, err)
	}
	found.add("admission", false, admitted, "exempt the namespace from the policy that the message names", err)
	if err != nil || found.privilege == privileged {
		return
	}
	lost := map[privilege]string{rootOnly: "network faults", unprivileged: "network faults, pauses and kills"}
	found.add("privileges", true, "", privilegeRemedy(s.Namespace),
		fmt.Errorf("%s are not possible: %w", lost[found.privilege], refusal))
	lacking := func(what string) error {
		return fmt.Errorf("helpers %s, which the namespace %s does not admit; see `coup doctor`", what, s.Namespace)
	}
	if found.network = lacking("with NET_ADMIN"); found.privilege == unprivileged {
		found.signals = lacking("that may signal processes")
	}
}
