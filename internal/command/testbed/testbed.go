// Package testbed finds the system under test by its name, and chooses the environment in which its nodes run.
package testbed

import (
	"slices"
	"strings"

	"coup/cluster/kubernetes"
	"coup/cluster/sshhosts"
	"coup/docker"
	"coup/internal/usage"
	"coup/systems"
	"coup/systems/endpoints"
)

// A Testbed holds the user's settings for the environments. Its zero value is ready to use.
type Testbed struct {
	Own          systems.System         // the system passed to coup.Main, or nil
	Containers   docker.Environment     // configured by --disk-helper
	PreferDocker bool                   // --env auto chooses Docker if it works
	Machines     sshhosts.Fleet         // configured by --hosts
	Pods         kubernetes.Environment // configured by --pods and related flags
	Endpoints    endpoints.Environment  // configured by --endpoints and related flags
	OnlyValidate bool                   // nothing will be run, so the pods need not exist yet

	// Building, if not nil, is called before a program may be built. It returns functions that show the progress of the
	// build, and that end the display.
	Building func() (show func(text string), done func())
	// FoundPods, if not nil, gets a description of the selected pods before they are probed.
	FoundPods func(description string)
}

// Environments returns all environments. To add one, define it in its own file and list it here. Flags, error messages,
// and the doctor, clean and faults commands all use this list.
func (b *Testbed) Environments() []Environment {
	return []Environment{b.inDocker(), inNamespaces, inSimulator, b.onHosts(), b.inPods(), b.atEndpoints()}
}

// Names lists the matching environments, followed by more, in the form "docker, netns or sim".
func Names(which func(Environment) bool, more ...string) string {
	var names []string
	for _, e := range new(Testbed).Environments() { // names do not depend on flags
		if which(e) {
			names = append(names, e.Name)
		}
	}
	names = append(names, more...)
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// ReachableEnvironments returns the environments that can be probed. Those of hosts, pods and endpoints need flags that
// name some.
func (b *Testbed) ReachableEnvironments() []Environment {
	return slices.DeleteFunc(b.Environments(), func(e Environment) bool {
		return e.Name == Hosts && len(b.Machines.Names) == 0 || e.Name == kubernetes.Name && !b.NamesPods() ||
			e.Name == endpoints.Name && !b.Endpoints.Given()
	})
}

// OnlyEnvironment returns just the environment that --env or the flags for pods or endpoints select, and otherwise all.
func (b *Testbed) OnlyEnvironment(name string, all []Environment) ([]Environment, error) {
	if b.Endpoints.Given() || name == endpoints.Name {
		return []Environment{b.atEndpoints()}, b.CheckEndpoints(name)
	}
	if b.NamesPods() && name != "" && name != kubernetes.Name {
		return nil, b.CheckPods(name)
	} else if b.NamesPods() {
		name = kubernetes.Name
	}
	if name == "" {
		return all, nil
	}
	e, err := b.FindEnvironment(name)
	return []Environment{e}, err
}

// Any matches all environments.
func Any(Environment) bool { return true }

// Real matches the environments whose nodes are processes.
func Real(e Environment) bool { return e.Start != nil }

// FindEnvironment returns the environment with the given name. more lists further valid values for the error message.
func (b *Testbed) FindEnvironment(name string, more ...string) (Environment, error) {
	i := slices.IndexFunc(b.Environments(), func(e Environment) bool { return e.Name == name })
	if i < 0 {
		return Environment{}, usage.Errorf("--env: unknown environment %q: use %s", name, Names(Any, more...))
	}
	return b.Environments()[i], nil
}
