package kubernetes

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"coup/cluster"
	"coup/docker/agent"
	"coup/internal/kubernetes/helper"
	"coup/internal/kubernetes/kubeapi"
)

// The prefixes of the names of coup's ephemeral containers. A guard's name is its server's name with a suffix.
const (
	serverPrefix = "coup-helper-"
	trialPrefix  = "coup-trial-"
)

func newName(prefix string) string { return prefix + strings.ToLower(rand.Text()[:6]) }

func isServer(container string) bool {
	suffix, ours := strings.CutPrefix(container, serverPrefix)
	return ours && !strings.Contains(suffix, "-")
}

func helperCommand(role string) []string { return []string{"/coup", agent.Command, role} }

// canSignal reports whether helpers can pause and kill the processes of a pod.
func canSignal(s cluster.Pods, p kubeapi.Pod) bool { return s.Ptrace || p.Spec.ShareProcessNamespace }

// ephemeral returns the specification of a helper container, which has only the given capabilities.
func ephemeral(image, name, role string, capabilities []string, variables map[string]string) kubeapi.Object {
	env := []kubeapi.Object{{"name": "GOMAXPROCS", "value": "1"}}
	for name, value := range variables {
		env = append(env, kubeapi.Object{"name": name, "value": value})
	}
	return kubeapi.Object{"name": name, "image": image, "imagePullPolicy": "IfNotPresent", "command": helperCommand(role),
		"env": env, "terminationMessagePolicy": "FallbackToLogsOnError",
		"securityContext": kubeapi.Object{"runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": false,
			"readOnlyRootFilesystem": true, "capabilities": kubeapi.Object{"drop": []string{"ALL"}, "add": capabilities}}}
}

// serverSpec returns the container of a pod's server. network gives it control of the pod's packets.
func serverSpec(s cluster.Pods, p kubeapi.Pod, name string, network bool) kubeapi.Object {
	var capabilities []string
	variables := map[string]string{helper.NameVariable: name, helper.AddressVariable: p.Status.PodIP}
	if network {
		capabilities = append(capabilities, "NET_ADMIN")
	} else {
		variables[helper.NoNetworkVariable] = "1"
	}
	if p.Spec.ShareProcessNamespace { // the server is then its own guard
		capabilities = append(capabilities, "KILL")
	}
	return ephemeral(s.HelperImage, name, helper.Server, capabilities, variables)
}

// guardSpec returns the guard of a container's current instance. Without ptrace, it only observes.
func guardSpec(s cluster.Pods, server string, target kubeapi.ContainerStatus) kubeapi.Object {
	var capabilities []string
	if s.Ptrace {
		capabilities = []string{"KILL", "SYS_PTRACE"}
	}
	spec := ephemeral(s.HelperImage, guardName(server, target.ID()), helper.Guard, capabilities,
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

// runningServers returns the names of the servers that run in a pod.
func runningServers(p kubeapi.Pod) (names []string) {
	for _, s := range p.Status.EphemeralContainerStatuses {
		if isServer(s.Name) && s.State.Running != nil {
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
		return fmt.Errorf("the coup in %s is of another version: build the image again", image)
	}
	return nil
}
