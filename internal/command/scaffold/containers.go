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
	source string // the name of the file that defines them
	keys   string // the part of a system file that selects them
	ports  []string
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
		var quoted []string
		for _, node := range likelyNodes(project.Services) {
			quoted = append(quoted, strconv.Quote(node))
			c.ports = append(c.ports, project.Services[node].ports()...)
		}
		if len(quoted) > 0 {
			c.keys += "nodes = [" + strings.Join(quoted, ", ") + "] # the services that get requests and faults\n"
		}
		c.ports = tcpPorts(append(c.ports, exposed...))
		return c, nil
	}
	if noDockerfile != nil {
		return nil, nil
	}
	return &containers{source: "Dockerfile", keys: template("dockerfile.toml"), ports: tcpPorts(exposed)}, nil
}

type composeService struct {
	Image         string
	Build         any
	Ports, Expose []any
	Profiles      []string
	DependsOn     any `yaml:"depends_on"`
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
		if oneShot[name] || len(s.Profiles) > 0 {
			continue
		}
		image := cmp.Or(s.Image, fmt.Sprint(s.Build))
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

// replaceServer returns a test with the same client, and the containers in the place of its example server.
func (c *containers) replaceServer(test []File) []File {
	example := test[0].Text
	ports := c.ports
	if usual := portKey.FindStringSubmatch(example); usual != nil && (ports == nil || slices.Contains(ports, usual[1])) {
		ports = usual[1:]
	}
	port := "# port = 4100"
	if len(ports) > 0 {
		port = "port = " + ports[0]
	}
	port += " # on which every node serves clients, inside its container"
	if len(ports) > 1 {
		port += "; also found: " + strings.Join(ports[1:], ", ")
	}
	text := fmt.Sprintf(template("containers.toml"), c.source, c.keys, port,
		strings.Join(clientKey.FindAllString(example, -1), ""))
	files := []File{{SystemFile, "tests the nodes of " + c.source + "; check its keys nodes and port", text}}
	for _, f := range test[1:] {
		if !strings.HasPrefix(f.Path, "coup_server.") && f.Path != startScript {
			files = append(files, f)
		}
	}
	return files
}
