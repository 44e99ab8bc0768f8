package kubernetes

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/docker/agent"
)

// The prefixes of the names of coup's ephemeral containers. A guard's name is its server's name with a suffix.
const (
	serverPrefix = "coup-helper-"
	trialPrefix  = "coup-trial-"
)

func newName(prefix string) string { return prefix + strings.ToLower(rand.Text()[:6]) }

// A privilege is what the helpers may do in a pod. coup uses the highest that the namespace admits.
type privilege int

const (
	privileged   privilege = iota // root with NET_ADMIN
	rootOnly                      // root, which can signal processes, but has no control of the network
	unprivileged                  // what the Pod Security level restricted allows: helpers only observe and relay
)

// privilegeOf returns the privilege of an existing server.
func privilegeOf(server kubeapi.Container) privilege {
	switch {
	case slices.Contains(server.Env, kubeapi.Variable{Name: helper.NoRootVariable}):
		return unprivileged
	case slices.Contains(server.Env, kubeapi.Variable{Name: helper.NoNetworkVariable}):
		return rootOnly
	}
	return privileged
}

// isServer reports whether a container is the server of a run.
func isServer(container string) bool {
	suffix, ours := strings.CutPrefix(container, serverPrefix)
	return ours && !strings.Contains(suffix, "-")
}

func helperCommand(role string) []string { return []string{"/coup", agent.Command, role} }

// canSignal reports whether helpers can pause and kill the processes of a pod.
func canSignal(s cluster.Pods, p kubeapi.Pod) bool { return s.Ptrace || p.Spec.ShareProcessNamespace }

// nobody is the user of an unprivileged helper in a pod that names none.
const nobody = 65532

// ephemeral returns the specification of a helper container for a pod. It has at most the given capabilities.
func ephemeral(p kubeapi.Pod, level privilege, image, name, role string, capabilities []string,
	variables map[string]string) kubeapi.Object {
	env := []kubeapi.Object{{"name": "GOMAXPROCS", "value": "1"}}
	for name, value := range variables {
		env = append(env, kubeapi.Object{"name": name, "value": value})
	}
	security := kubeapi.Object{"runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": false,
		"readOnlyRootFilesystem": true}
	if level == unprivileged { // a policy that assigns users, as OpenShift's does, admits the pod's own
		security["runAsUser"] = cmp.Or(p.Spec.Containers[0].SecurityContext.RunAsUser, p.Spec.SecurityContext.RunAsUser,
			nobody)
		security["runAsNonRoot"], security["seccompProfile"] = true, kubeapi.Object{"type": "RuntimeDefault"}
		capabilities = nil
	}
	security["capabilities"] = kubeapi.Object{"drop": []string{"ALL"}, "add": capabilities}
	return kubeapi.Object{"name": name, "image": image, "imagePullPolicy": "IfNotPresent", "command": helperCommand(role),
		"env": env, "terminationMessagePolicy": "FallbackToLogsOnError", "securityContext": security}
}

// serverSpec returns the container of a pod's server.
func serverSpec(s cluster.Pods, p kubeapi.Pod, name string, level privilege) kubeapi.Object {
	var capabilities []string
	variables := map[string]string{helper.NameVariable: name, helper.AddressVariable: p.Status.PodIP}
	if level == privileged {
		capabilities = append(capabilities, "NET_ADMIN")
	} else {
		variables[helper.NoNetworkVariable] = "1"
	}
	if level == unprivileged {
		variables[helper.NoRootVariable] = "1"
	}
	if p.Spec.ShareProcessNamespace { // the server is then its own guard
		capabilities = append(capabilities, "KILL")
	}
	return ephemeral(p, level, s.HelperImage, name, helper.Server, capabilities, variables)
}

// guardSpec returns the guard of a container's current instance. Without ptrace, it only observes.
func guardSpec(s cluster.Pods, p kubeapi.Pod, server string, target kubeapi.ContainerStatus,
	level privilege) kubeapi.Object {
	var capabilities []string
	if s.Ptrace {
		capabilities = []string{"KILL", "SYS_PTRACE"}
	}
	spec := ephemeral(p, level, s.HelperImage, guardName(server, target.ID()), helper.Guard, capabilities,
		map[string]string{helper.NameVariable: server, helper.ContainerVariable: target.ID()})
	spec["targetContainerName"] = target.Name
	return spec
}

func guardName(server, container string) string { return fmt.Sprintf("%s-%.8s", server, container) }

// addEphemeral adds containers to a pod. With dryRun, it only asks whether they would be admitted.
func addEphemeral(ctx context.Context, api *kubeapi.Client, p kubeapi.Pod, dryRun bool, specs ...kubeapi.Object) error {
	path := p.Path("ephemeralcontainers")
	if dryRun {
		path += "?dryRun=All"
	}
	// The UID keeps the patch from applying to a later pod of the same name.
	return api.Do(ctx, http.MethodPatch, path, kubeapi.Object{"metadata": kubeapi.Object{"uid": p.UID},
		"spec": kubeapi.Object{"ephemeralContainers": specs}}, nil)
}

// helperFailure returns why a helper container does not run and is not about to, or nil.
func helperFailure(p kubeapi.Pod, name string) error {
	switch state := p.StatusOf(name).State; {
	case state.Terminated != nil:
		return fmt.Errorf("the helper in %s exited with status %d: %s", p.Name, state.Terminated.ExitCode,
			cluster.SummarizeOutput(state.Terminated.Message, state.Terminated.Reason))
	case state.Waiting != nil && !slices.Contains([]string{"", "ContainerCreating", "PodInitializing"}, state.Waiting.Reason):
		return fmt.Errorf("the helper in %s does not start: %s: %s", p.Name, state.Waiting.Reason,
			cluster.SummarizeOutput(state.Waiting.Message))
	}
	return nil
}

// runningServers returns the names of the servers that run in a pod, including those of trials.
func runningServers(p kubeapi.Pod) (names []string) {
	for _, s := range p.Status.EphemeralContainerStatuses {
		if (isServer(s.Name) || strings.HasPrefix(s.Name, trialPrefix)) && s.State.Running != nil {
			names = append(names, s.Name)
		}
	}
	return names
}

// containerIDs returns the IDs of the current instances of a pod's containers.
func containerIDs(p kubeapi.Pod) (ids []string) {
	for _, c := range p.Containers() {
		ids = append(ids, p.StatusOf(c.Name).ID())
	}
	return ids
}

func checkProtocol(image string, protocol int) error {
	if protocol != helper.Protocol {
		return fmt.Errorf("the coup in %s is of another version: build the image again under a new tag, because a "+
			"machine does not pull a tag twice", image)
	}
	return nil
}
