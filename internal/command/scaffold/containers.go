package scaffold

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"coup/internal/plaintext"
)

// composeNames are the default names of a compose file, in Docker's order of preference.
var composeNames = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}

// containers describes the nodes that a repository already defines. It is a guess, which the user is asked to check.
type containers struct {
	source  string              // the name of the file that defines them
	keys    string              // the part of a system file that selects them
	nodes   []string            // the services of a compose file
	ports   map[string][]string // by service: those that it publishes or exposes
	exposed []string            // by the Dockerfile
	inner   []string            // the ports that the nodes' settings name for their peers
}

var exposeLine = regexp.MustCompile(`(?im)^\s*EXPOSE\s+(.*)`)

// containersIn returns the nodes of the compose file or the Dockerfile in dir, or nil if it has neither.
func containersIn(dir string) (*containers, error) {
	dockerfile, noDockerfile := plaintext.ReadConfig(filepath.Join(dir, "Dockerfile"))
	var exposed []string
	for _, line := range exposeLine.FindAllStringSubmatch(string(dockerfile), -1) {
		exposed = append(exposed, strings.Fields(line[1])...)
	}
	for _, name := range composeNames {
		text, err := plaintext.ReadConfig(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		var project struct{ Services map[string]composeService }
		if err := yaml.Unmarshal(text, &project); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		c := &containers{source: name, keys: fmt.Sprintf("compose = %q\n", name)}
		c.nodes = likelyNodes(project.Services)
		if noDockerfile == nil && len(c.nodes) == 1 && project.Services[c.nodes[0]].isDependency(project.Services) {
			break
		}
		c.exposed = tcpPorts(exposed)
		c.ports = map[string][]string{}
		for _, node := range c.nodes {
			c.ports[node] = tcpPorts(project.Services[node].ports())
			c.inner = append(c.inner, project.Services[node].peerPorts()...)
		}
		return c, nil
	}
	if noDockerfile != nil {
		return nil, nil
	}
	return &containers{source: "Dockerfile", keys: template("dockerfile.toml"), exposed: tcpPorts(exposed)}, nil
}

type composeService struct {
	Image         string
	Build         any
	Ports, Expose []any
	Profiles      []string
	DependsOn     any `yaml:"depends_on"`
	Environment   any
	Command       any
	Scale         any
	Deploy        struct{ Replicas any }
}

// isDependency reports whether a service is one container of an image that the project does not build. Beside a
// Dockerfile, that is usually a database or a monitor, and not the repository's own program.
func (s composeService) isDependency(services map[string]composeService) bool {
	return s.Image != "" && s.source(services) == s.Image && s.Scale == nil && s.Deploy.Replicas == nil
}

var (
	// namedValue matches a variable or a flag with its value, as fmt prints a string, a list or a map of them.
	namedValue = regexp.MustCompile(`(?:([A-Z][A-Z_]*)[=:]|-([a-z][a-z_-]*)[= ])([^\s-]\S*)`)
	peerName   = regexp.MustCompile(`(?i)raft|peer|gossip|cluster`)
	clientName = regexp.MustCompile(`(?i)http|api|client|server`)
	portNumber = regexp.MustCompile(`(?:^|:)(\d+)\b`)
)

// peerPorts returns the ports in settings such as RAFT_PORT=7000 and --peers a:7000.
func (s composeService) peerPorts() (ports []string) {
	for _, setting := range namedValue.FindAllStringSubmatch(fmt.Sprintln(s.Environment, s.Command), -1) {
		name := setting[1] + setting[2]
		if !peerName.MatchString(name) || clientName.MatchString(name) {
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

// source identifies the program of a service: where its image is built from, or else the image's name.
func (s composeService) source(services map[string]composeService) string {
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if s.Build == nil && s.Image != "" && services[name].Image == s.Image {
			s.Build = services[name].Build
		}
	}
	if s.Build == nil {
		return s.Image
	}
	build, isLong := s.Build.(map[string]any)
	if !isLong {
		build = map[string]any{"context": s.Build}
	}
	context := filepath.Clean(fmt.Sprint(cmp.Or(build["context"], ".")))
	return fmt.Sprintln(context, cmp.Or(build["dockerfile"], "Dockerfile"), build["target"])
}

// toolName matches the usual names of services that share the nodes' image, but are not nodes.
var toolName = regexp.MustCompile(`(^|[-_])(client|cli|tests?|bench|init|setup|gateway|proxy)[-_]?\d*$`)

// likelyNodes returns the largest group of services that run the same image, and prefers one that is built here.
func likelyNodes(services map[string]composeService) (nodes []string) {
	oneShot := map[string]bool{}
	for _, s := range services {
		dependencies, _ := s.DependsOn.(map[string]any)
		for name, dependency := range dependencies {
			if settings, _ := dependency.(map[string]any); settings["condition"] == "service_completed_successfully" {
				oneShot[name] = true
			}
		}
	}
	groups := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		s := services[name]
		if oneShot[name] || len(s.Profiles) > 0 || toolName.MatchString(name) {
			continue
		}
		image := s.source(services)
		groups[image] = append(groups[image], name)
		if group := groups[image]; len(group) > len(nodes) || len(group) == len(nodes) && s.Build != nil {
			nodes = group
		}
	}
	return nodes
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

var (
	// clientKey matches a key of a template that concerns the client, with the comment above it.
	clientKey = regexp.MustCompile(`(?m)(^#.*\n)*^(client|workloads|isolation|sql\.protocol|program\.coup-client) +=.*\n`)
	portKey   = regexp.MustCompile(`(?m)^port += (\d+)`)
)

// likeliestFirst orders ports by how likely they are to serve clients. usual is the protocol's own port, if it has one.
func (c *containers) likeliestFirst(ports []string, usual string) []string {
	rank := func(port string) int {
		lacks := func(node string) bool { return !slices.Contains(c.ports[node], port) }
		isHTTP := usual == "" && strings.HasPrefix(port, "80")
		isCommon := !slices.ContainsFunc(c.nodes, lacks)
		isOuter := !slices.Contains(c.inner, port)
		return slices.Index([]bool{port == usual, isHTTP, isOuter && isCommon, isOuter, isCommon, true}, true)
	}
	return slices.SortedStableFunc(slices.Values(ports), func(a, b string) int { return rank(a) - rank(b) })
}

// nodeKeys returns the keys nodes, for a compose file, and port.
func (c *containers) nodeKeys(usual string) (text string) {
	var ports, entries []string
	for _, node := range c.nodes {
		own := c.likeliestFirst(c.ports[node], usual)
		ports = append(ports, own...)
		if len(own) > 0 && own[0] != ports[0] {
			node += ":" + own[0]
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

// replaceServer returns a test with the same client, and the containers in the place of its example server.
func (c *containers) replaceServer(test []File) []File {
	example := test[0].Text
	var usual string
	if key := portKey.FindStringSubmatch(example); key != nil {
		usual = key[1]
	}
	text := fmt.Sprintf(template("containers.toml"), c.source, c.keys, c.nodeKeys(usual),
		strings.Join(clientKey.FindAllString(example, -1), ""))
	files := []File{{SystemFile, "tests the nodes of " + c.source + "; check its keys nodes and port", text}}
	for _, f := range test[1:] {
		if !strings.HasPrefix(f.Path, "coup_server.") && f.Path != startScript {
			files = append(files, f)
		}
	}
	return files
}
