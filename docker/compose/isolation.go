package compose

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// IsolationAdvice is for a project that does not start while it is [Options.Isolated].
const IsolationAdvice = "The services can reach only each other. If they need this machine or the Internet, set " +
	"`shared = [\"" + sharedOutside + "\"]` in the system file."

// Isolated reports whether the services of a private copy can reach only each other. An internal network cannot publish
// ports.
func (o Options) Isolated() bool {
	return !slices.Contains(o.Shared, sharedOutside) && !slices.Contains(o.Shared, sharedPorts)
}

// isolate makes the networks that a copy creates internal. The daemon then forwards nothing out of them, so no address
// leads to the user's own containers or to the ports that they publish.
func (f File) isolate(o Options) {
	for _, network := range f.Networks {
		if o.Isolated() && !isExternal(network) {
			network["internal"] = true
		}
	}
}

// usesDefaultBridge reports whether a service is on the daemon's own network. Its copy joins the project's instead.
func (f File) usesDefaultBridge(service string) bool {
	mode := text(f.Services[service], "network_mode")
	return mode == "bridge" || mode == "default"
}

var (
	// dockerHost matches the usual names under which a container reaches the machine.
	dockerHost = regexp.MustCompile(`(?:host|gateway)\.docker\.internal|host\.containers\.internal|host-gateway|` +
		`\b172\.17\.0\.1\b`)
	addressWithPort = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+:\d+`)
)

// hostWithPorts returns the address at which a service evidently uses a port that the project publishes, or "". That
// cannot work in a copy, and an error is more helpful than nodes that never find each other.
func (f File) hostWithPorts(service string) string {
	var uses string
	for _, key := range append([]string{"extra_hosts"}, argumentKeys...) {
		uses += fmt.Sprintln(f.Services[service][key])
	}
	for _, found := range addressWithPort.FindAllString(uses, -1) {
		at, err := netip.ParseAddrPort(found)
		if err == nil && at.Addr().IsGlobalUnicast() && !f.inFixedSubnet(at.Addr()) && f.publishes(at.Port()) {
			return found
		}
	}
	if slices.ContainsFunc(f.names(), func(other string) bool { return f.Has(other, "ports") }) {
		return dockerHost.FindString(uses)
	}
	return ""
}

// Advertises reports whether a service is told that it has a published port on the machine's loopback interface. It may
// send clients there, which run outside the copy's networks.
func (f File) Advertises(port uint16) bool {
	loopback := regexp.MustCompile(fmt.Sprintf(`(?:\blocalhost|\b127\.0\.0\.1|\[::1\]):%d\b`, port))
	return f.publishes(port) && slices.ContainsFunc(f.names(), func(name string) bool {
		s := f.Services[name]
		return loopback.MatchString(fmt.Sprintln(s["command"], s["entrypoint"], s["environment"]))
	})
}

func (f File) inFixedSubnet(address netip.Addr) bool {
	return slices.ContainsFunc(f.Subnets(Options{}), func(subnet string) bool {
		prefix, _ := netip.ParsePrefix(subnet) // an invalid one contains nothing
		return prefix.Contains(address)
	})
}

// publishes reports whether a service has a port of the machine.
func (f File) publishes(port uint16) bool {
	for _, s := range f.Services {
		ports, _ := s["ports"].([]any)
		for _, p := range ports {
			published := fmt.Sprint(setting(p, "published"))
			if fields := strings.Split(text(p), ":"); len(fields) > 1 { // [ADDRESS:]PUBLISHED:TARGET
				published = fields[len(fields)-2]
			}
			if published == fmt.Sprint(port) {
				return true
			}
		}
	}
	return false
}
