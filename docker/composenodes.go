package docker

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// setting returns the value at a path of keys in a Compose file, or nil.
func setting(value any, keys ...string) any {
	for _, key := range keys {
		mapping, _ := value.(map[string]any)
		value = mapping[key]
	}
	return value
}

// replicas returns the number of containers of a service.
func (f composeFile) replicas(service string) int {
	if setting(f.Services, service, "provider") != nil {
		return 0
	}
	for _, value := range []any{setting(f.Services, service, "scale"), setting(f.Services, service, "deploy", "replicas")} {
		if count, err := strconv.Atoi(fmt.Sprint(value)); err == nil {
			return count
		}
	}
	return 1
}

// isJob reports whether another service waits for this one to exit.
func (f composeFile) isJob(service string) bool {
	for _, other := range f.Services {
		if setting(other, "depends_on", service, "condition") == "service_completed_successfully" {
			return true
		}
	}
	return false
}

// networkOwner returns the service whose network namespace a service uses, which is usually the service itself.
func (f composeFile) networkOwner(service string) string {
	for range f.Services {
		mode, _ := setting(f.Services, service, "network_mode").(string)
		if other, joins := strings.CutPrefix(mode, "service:"); joins {
			service = other
		}
	}
	return service
}

// nodeServices returns the services whose containers own the networks of nodes. listed is the user's choice; if it is
// empty, all services that keep running are nodes.
func (f composeFile) nodeServices(listed []string) (owners []string, err error) {
	all := slices.Sorted(maps.Keys(f.Services))
	if len(listed) == 0 {
		listed = slices.DeleteFunc(slices.Clone(all), func(s string) bool { return f.isJob(s) || f.replicas(s) == 0 })
	}
	if len(listed) == 0 {
		return nil, fmt.Errorf("it starts no service that could be a node; %s", profilesAdvice)
	}
	for _, service := range listed {
		owner := f.networkOwner(service)
		mode, _ := setting(f.Services, owner, "network_mode").(string)
		switch {
		case f.Services[service] == nil:
			return nil, fmt.Errorf("it has no service %s: it has %s; %s", service, strings.Join(all, ", "), profilesAdvice)
		case f.isJob(service):
			return nil, fmt.Errorf("depends_on waits for the service %s to exit: remove it from `nodes`", service)
		case f.replicas(service) == 0:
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

// partsOf returns all services that keep running in the networks of the given ones.
func (f composeFile) partsOf(owners []string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.Services)), func(service string) bool {
		return f.isJob(service) || !slices.Contains(owners, f.networkOwner(service))
	})
}

// checkProjectName returns an error if a service refers to a container by a name that depends on the project's usual
// name. The run's project has another name, so that it cannot touch the user's own containers and volumes.
func (f composeFile) checkProjectName(usual string) error {
	var uses, declared string
	for name, s := range f.Services {
		uses += fmt.Sprintln(setting(s, "command"), setting(s, "entrypoint"), setting(s, "environment"))
		declared += fmt.Sprintln(name, setting(s, "container_name"), setting(s, "hostname"), setting(s, "networks"))
	}
	for _, service := range slices.Sorted(maps.Keys(f.Services)) {
		pattern := `(?:^|[^\w-])(` + regexp.QuoteMeta(usual) + `[-_]` + regexp.QuoteMeta(service) + `[-_]\d+):\d`
		match := regexp.MustCompile(pattern).FindStringSubmatch(uses)
		if match != nil && !strings.Contains(declared, match[1]) {
			return fmt.Errorf("the host %s depends on the project's name, which differs in each run: write "+
				"${COMPOSE_PROJECT_NAME} for %s, or start the project yourself and set `project`", match[1], usual)
		}
	}
	return nil
}

// A composeMount is an element of a service's volumes.
type composeMount struct{ kind, source, target string }

// mountsOf returns the volumes, bind mounts and tmpfs mounts in a service's volumes.
func (f composeFile) mountsOf(service string) (all []composeMount) {
	volumes, _ := setting(f.Services, service, "volumes").([]any)
	for _, v := range volumes {
		m := composeMount{kind: "volume"}
		short, isShort := v.(string) // PATH or SOURCE:PATH:rw, as docker-compose 1 prints it
		fields := strings.Split(short, ":")
		switch {
		case !isShort:
			m.kind, _ = setting(v, "type").(string)
			m.source, _ = setting(v, "source").(string)
			m.target, _ = setting(v, "target").(string)
		case len(fields) == 1:
			m.target = short
		default:
			m.source = fields[0]
			m.target = fields[1]
			if _, named := f.Volumes[m.source]; !named {
				m.kind = "bind"
			}
		}
		all = append(all, m)
	}
	return all
}

// ownsVolumes reports whether each node has a volume, and all of them are plain volumes that the run creates for one
// container. Only those may lose data without the user's request.
func (f composeFile) ownsVolumes(owners []string) bool {
	users := map[string]int{}
	for service, s := range f.Services {
		if setting(s, "volumes_from") != nil {
			return false
		}
		for _, m := range f.mountsOf(service) {
			users[m.source] += f.replicas(service)
		}
	}
	hasVolume := map[string]bool{}
	for _, service := range f.partsOf(owners) {
		for _, m := range f.mountsOf(service) {
			if m.kind != "volume" {
				continue
			}
			if m.source != "" && (users[m.source] > 1 || !f.isPlainVolume(m.source)) {
				return false
			}
			hasVolume[f.networkOwner(service)] = true
		}
	}
	return len(owners) > 0 && len(hasVolume) == len(owners)
}

func (f composeFile) isPlainVolume(volume string) bool {
	defaults := map[string]any{"name": f.project + "_" + volume, "driver": "local", "external": false, "driver_opts": nil}
	for key, usual := range defaults {
		if value := setting(f.Volumes, volume, key); value != nil && value != usual {
			return false
		}
	}
	return true
}
