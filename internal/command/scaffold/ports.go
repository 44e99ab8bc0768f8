package scaffold

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// namedValue matches a variable or a flag with its value, as fmt prints a string, a list or a map of them.
	namedValue = regexp.MustCompile(`(?:([A-Z][A-Z_]*)[=:]|-([a-z][a-z_-]*)[= ])([^\s-]\S*)`)
	peerName   = regexp.MustCompile(`(?i)raft|peer|gossip|cluster`)
	clientName = regexp.MustCompile(`(?i)http|api|client|server`)
	// grpcPort matches the customary ports of gRPC, which none of the ready-made clients speaks.
	grpcPort   = regexp.MustCompile(`^500[5-9]\d$`)
	portNumber = regexp.MustCompile(`(?:^|:)(\d+)\b`)
)

// peerPorts returns the ports in settings such as RAFT_PORT=7000, --peers a:7000 and --grpc-addr :9000.
func (s composeService) peerPorts() (ports []string) {
	for _, setting := range namedValue.FindAllStringSubmatch(fmt.Sprintln(s.Environment, s.Command), -1) {
		name := setting[1] + setting[2]
		isGRPC := strings.Contains(strings.ToLower(name), "grpc")
		if !isGRPC && (!peerName.MatchString(name) || clientName.MatchString(name)) {
			continue
		}
		for _, port := range portNumber.FindAllStringSubmatch(setting[3], -1) {
			ports = append(ports, port[1])
		}
	}
	return ports
}

func (s composeService) ports() (all []string) {
	for _, port := range slices.Concat(s.Ports, s.Expose) {
		if long, is := port.(map[string]any); is {
			port = fmt.Sprint(long["target"], "/", cmp.Or(long["protocol"], "tcp"))
		}
		all = append(all, fmt.Sprint(port))
	}
	return all
}

var containerPort = regexp.MustCompile(`(?:^|:)([1-9]\d*)(?:/tcp)?$`)

// tcpPorts returns the distinct ports inside the container, given entries such as "8080:80/tcp".
func tcpPorts(entries []string) (ports []string) {
	for _, entry := range entries {
		if found := containerPort.FindStringSubmatch(entry); found != nil && !slices.Contains(ports, found[1]) {
			ports = append(ports, found[1])
		}
	}
	return ports
}

// rank is lowest for the ports that most likely serve clients. usual is the protocol's own port, if it has one.
func (c *containers) rank(port, usual string) int {
	lacks := func(node string) bool { return !slices.Contains(c.ports[node], port) }
	isOuter := !slices.Contains(c.inner, port) && !grpcPort.MatchString(port)
	isHTTP := usual == "" && strings.HasPrefix(port, "80")
	isCommon := !slices.ContainsFunc(c.nodes, lacks)
	return slices.Index([]bool{port == usual, isHTTP && isOuter, isHTTP, isOuter && isCommon, isOuter, isCommon, true},
		true)
}

// likeliestFirst orders ports by their rank.
func (c *containers) likeliestFirst(ports []string, usual string) []string {
	return slices.SortedStableFunc(slices.Values(ports), func(a, b string) int {
		return c.rank(a, usual) - c.rank(b, usual)
	})
}

// clientPorts returns the port on which each node most likely serves clients, or nil if no node lists one. The nodes
// run one program, so the node with the clearest port is a model for those whose own ports are less clear.
func (c *containers) clientPorts(usual string) (ports []string) {
	var all []string
	for _, node := range c.nodes {
		all = append(all, c.ports[node]...)
	}
	if len(all) == 0 {
		return nil
	}
	best := c.likeliestFirst(all, usual)[0]
	hasBest := func(node string) bool { return slices.Contains(c.ports[node], best) }
	model := c.ports[c.nodes[slices.IndexFunc(c.nodes, hasBest)]]
	for _, node := range c.nodes {
		own := c.likeliestFirst(c.ports[node], usual)
		switch {
		case len(own) == 0 || hasBest(node):
			ports = append(ports, best)
		case c.rank(own[0], usual) == c.rank(best, usual):
			ports = append(ports, own[0])
		case len(own) == len(model):
			ports = append(ports, c.ports[node][slices.Index(model, best)])
		default: // it does not publish that port
			ports = append(ports, best)
		}
	}
	return ports
}

// nodeKeys returns the keys nodes, for a compose file, and port.
func (c *containers) nodeKeys(usual string) (text string) {
	var entries []string
	ports := c.clientPorts(usual)
	for i, node := range c.nodes {
		ports = append(ports, c.likeliestFirst(c.ports[node], usual)...)
		if len(ports) > 0 && ports[i] != ports[0] {
			node += ":" + ports[i]
		}
		entries = append(entries, strconv.Quote(node))
	}
	if len(entries) > 0 {
		text = "nodes = [" + strings.Join(entries, ", ") + "] # the services to test, as NAME[:PORT]\n"
	}
	ports = tcpPorts(append(ports, c.likeliestFirst(c.exposed, usual)...))
	if usual != "" && ports == nil {
		ports = []string{usual}
	}
	const comment = " # on which a node serves clients, inside its container"
	if len(ports) == 0 {
		return text + "# port = 4100" + comment
	}
	text += "port = " + ports[0] + comment
	if len(ports) > 1 {
		text += "; also found: " + strings.Join(ports[1:], ", ")
	}
	return text
}
