package compose

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Replicas returns the number of containers of a service.
func (f File) Replicas(service string) int {
	s := f.Services[service]
	if s["provider"] != nil {
		return 0
	}
	for _, value := range []any{s["scale"], setting(s, "deploy", "replicas")} {
		if count, err := strconv.Atoi(fmt.Sprint(value)); err == nil {
			return count
		}
	}
	return 1
}

// isJob reports whether another service waits for this one to exit.
func (f File) isJob(service string) bool {
	for _, other := range f.Services {
		if text(other, "depends_on", service, "condition") == "service_completed_successfully" {
			return true
		}
	}
	return false
}

// networkOwner returns the service whose network namespace a service uses, which is usually the service itself.
func (f File) networkOwner(service string) string {
	for range f.Services {
		if other, joins := strings.CutPrefix(text(f.Services[service], "network_mode"), "service:"); joins {
			service = other
		}
	}
	return service
}

// NodeServices returns the services whose containers own the networks of nodes. listed is the user's choice; if it is
// empty, all services of the main file that keep running are nodes.
func (f File) NodeServices(listed []string) (owners []string, err error) {
	if len(listed) == 0 {
		listed = slices.DeleteFunc(f.names(), func(s string) bool {
			return f.isJob(s) || f.Replicas(s) == 0 || slices.Contains(f.Added, s)
		})
	}
	if len(listed) == 0 {
		return nil, fmt.Errorf("it starts no service that could be a node; %s", profilesAdvice)
	}
	for _, service := range listed {
		owner := f.networkOwner(service)
		mode := text(f.Services[owner], "network_mode")
		switch {
		case f.Services[service] == nil:
			return nil, fmt.Errorf("it has no service %s: it has %s; %s", service, strings.Join(f.names(), ", "),
				profilesAdvice)
		case f.isJob(service):
			return nil, fmt.Errorf("depends_on waits for the service %s to exit: remove it from `nodes`", service)
		case f.Replicas(service) == 0:
			return nil, fmt.Errorf("the service %s has no replicas: remove it from `nodes`", service)
		case mode == "host" || mode == "none" || strings.HasPrefix(mode, "container:"):
			return nil, fmt.Errorf("the service %s has network_mode %s, but a node needs a network of its own: remove that "+
				"setting, or list the other services in `nodes`", owner, mode)
		case !slices.Contains(owners, owner):
			owners = append(owners, owner)
		}
	}
	return owners, nil
}

const profilesAdvice = "a service with profiles starts only if COMPOSE_PROFILES names one"

// PartsOf returns all services that keep running in the networks of the given ones.
func (f File) PartsOf(owners []string) []string {
	return slices.DeleteFunc(f.names(), func(service string) bool {
		return f.isJob(service) || !slices.Contains(owners, f.networkOwner(service))
	})
}

// Has reports whether a service has a setting.
func (f File) Has(service, key string) bool { return f.Services[service][key] != nil }

// InMemory returns the paths at which a service has a tmpfs.
func (f File) InMemory(service string) (paths []string) {
	for _, path := range stringsOf(f.Services[service]["tmpfs"]) {
		path, _, _ = strings.Cut(path, ":") // strip the mount options
		paths = append(paths, path)
	}
	for _, m := range f.mountsOf(service) {
		if m.kind == "tmpfs" || text(f.Volumes[m.source], "driver_opts", "type") == "tmpfs" {
			paths = append(paths, m.target)
		}
	}
	return paths
}

func isExternal(definition object) bool {
	return definition["external"] != nil && definition["external"] != false
}
