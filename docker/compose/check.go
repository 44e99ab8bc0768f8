package compose

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"coup/docker/buildcontext"
)

// Options are the settings of a system file that apply to its project.
type Options struct {
	// Shared lists what a cluster may use as it is: volumes, networks, paths, services, images, "ports" or "outside".
	Shared []string
	// Data is the nodes' data directory. A bind mount there starts empty, and a node without a mount gets a volume.
	Data string
	// Patterns lets a build skip the files that cannot get into an image. It may be nil.
	Patterns buildcontext.Compiler
}

// The entries of Options.Shared that name no part of a project.
const (
	sharedPorts   = "ports"   // keeps the published ports
	sharedOutside = "outside" // lets the services connect to this machine and beyond
)

// isShared reports whether the user allows a volume or network as it is, by its key or by its name.
func isShared(shared []string, key string, definition object) bool {
	return slices.Contains(shared, key) || slices.Contains(shared, cmp.Or(text(definition, "name"), key))
}

// refusal returns the error for something that cannot be made private. entry allows it.
func refusal(entry, format string, args ...any) error {
	return fmt.Errorf("%s, so a run cannot have its own. Change that, or allow runs to use and change it with "+
		"`shared = [%q]` in the system file", fmt.Sprintf(format, args...), entry)
}

// Check returns an error if a cluster would touch something that it has not made, and that o does not allow.
func (p *Project) Check(o Options) error {
	for _, key := range slices.Sorted(maps.Keys(p.Others)) {
		if !strings.HasPrefix(key, "x-") && !slices.Contains(o.Shared, key) {
			return refusal(key, "coup does not know what the top-level key %s uses", key)
		}
	}
	for _, name := range p.names() {
		if err := cmp.Or(p.checkMounts(name, o.Shared), p.checkNetworks(name, o.Shared)); err != nil {
			return err
		}
		if what := p.outsideSetting(name); what != "" && !slices.Contains(o.Shared, name) {
			return refusal(name, "the service %s reaches outside the project with %s", name, what)
		}
		if host := p.hostWithPorts(name); host != "" && !slices.Contains(o.Shared, sharedPorts) {
			return refusal(sharedPorts, "the service %s uses a published port of this machine at %s", name, host)
		}
	}
	return nil
}

func (p *Project) checkMounts(service string, shared []string) error {
	for _, m := range p.mountsOf(service) {
		if m.kind == "bind" && isSystemPath(m) && !p.sharesPath(shared, m.source) {
			return refusal(m.source, "the service %s mounts %s, which is a part of this machine", service, m.source)
		}
		volume := p.Volumes[m.source]
		if m.kind != "volume" || m.readOnly || isShared(shared, m.source, volume) {
			continue
		}
		name := cmp.Or(text(volume, "name"), m.source)
		if isExternal(volume) {
			return refusal(name, "the volume %s is external", name)
		}
		if volume["driver_opts"] != nil && text(volume, "driver_opts", "type") != "tmpfs" {
			return refusal(m.source, "the driver_opts of the volume %s say where its data is", m.source)
		}
	}
	return nil
}

func (p *Project) checkNetworks(service string, shared []string) error {
	for _, key := range p.networksOf(service) {
		network := p.Networks[key]
		name := cmp.Or(text(network, "name"), key)
		switch driver := text(network, "driver"); {
		case isShared(shared, key, network):
		case isExternal(network):
			return refusal(name, "the network %s is external", name)
		case driver == "macvlan" || driver == "ipvlan":
			return refusal(key, "the network %s has the driver %s", key, driver)
		}
	}
	return nil
}

// networksOf returns the keys of the networks that a service joins.
func (f File) networksOf(service string) []string {
	networks, _ := f.Services[service]["networks"].(object)
	if len(networks) == 0 && (!f.Has(service, "network_mode") || f.usesDefaultBridge(service)) {
		return []string{"default"}
	}
	return slices.Sorted(maps.Keys(networks))
}

// outsideSetting returns a setting with which a service uses something that is not a part of its project, or "".
func (f File) outsideSetting(service string) string {
	s := f.Services[service]
	for _, key := range []string{"provider", "external_links", "use_api_socket"} {
		if s[key] != nil {
			return key
		}
	}
	mode := text(s, "network_mode")
	if mode != "" && mode != "none" && !strings.HasPrefix(mode, "service:") && !f.usesDefaultBridge(service) {
		return "network_mode " + mode
	}
	for _, key := range []string{"pid", "ipc", "volumes_from"} {
		for _, value := range stringsOf(s[key]) {
			if strings.HasPrefix(value, "container:") {
				return key + " " + value
			}
		}
	}
	devices, _ := s["devices"].([]any)
	for _, device := range devices {
		path, _, _ := strings.Cut(text(device)+text(device, "source"), ":")
		if info, err := os.Stat(path); err == nil && info.Mode().Type() == fs.ModeDevice {
			return "the block device " + path
		}
	}
	return ""
}

// argumentKeys are the settings of a service in which it is told about other hosts.
var argumentKeys = []string{"command", "entrypoint", "environment", "healthcheck"}

// Subnets returns the fixed subnets of the networks that a cluster creates. Only one project can have each at a time.
func (f File) Subnets(o Options) (all []string) {
	for _, service := range f.names() {
		for _, key := range f.networksOf(service) {
			ranges, _ := setting(f.Networks[key], "ipam", "config").([]any)
			for _, r := range ranges {
				subnet := text(r, "subnet")
				if subnet != "" && !slices.Contains(all, subnet) && !isShared(o.Shared, key, f.Networks[key]) {
					all = append(all, subnet)
				}
			}
		}
	}
	return all
}
