package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"coup/internal/plaintext"
)

// composeNames are the default names of a compose file, in Docker's order of preference.
var composeNames = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}

// variantNames match the files of a repository that has several, such as docker-compose.3node.yml.
var variantNames = []string{"compose[._\\-]*.y*ml", "docker-compose[._\\-]*.y*ml"}

// containers describes the nodes that a repository already defines. It is a guess, which the user is asked to check.
type containers struct {
	source  string              // the name of the file that defines them
	keys    string              // the part of a system file that selects them
	nodes   []string            // the services of a compose file
	ports   map[string][]string // by service: those that it publishes or exposes
	data    string              // the key data, or "" if the nodes need none
	exposed []string            // by the Dockerfile
	inner   []string            // the ports that the nodes' settings name for their peers, or for gRPC
}

var exposeLine = regexp.MustCompile(`(?im)^\s*EXPOSE\s+(.*)`)

// deploymentDirs are the usual places of a compose file that is not in the root of its repository.
var deploymentDirs = []string{"deploy", "deployment", "deployments", "docker", "compose", "docker-compose", "build",
	"infra"}

// composeFiles returns the paths of the files in dir that have one of the names, relative to it: its own first, then
// those in a deployment directory, and then those one level deeper.
func composeFiles(dir string, names []string) (paths []string) {
	places := slices.Concat([]string{"."}, deploymentDirs)
	for _, parent := range deploymentDirs {
		places = append(places, parent+"/*")
	}
	for _, place := range places {
		for _, name := range names {
			found, _ := fs.Glob(os.DirFS(dir), path.Join(place, name)) // the pattern is well formed
			paths = append(paths, found...)
		}
	}
	return paths
}

// exposedBy returns the ports that the Dockerfile in dir exposes, and whether there is such a file.
func exposedBy(dir string) (ports []string, found bool) {
	dockerfile, err := plaintext.ReadConfig(filepath.Join(dir, "Dockerfile"))
	for _, line := range exposeLine.FindAllStringSubmatch(string(dockerfile), -1) {
		ports = append(ports, strings.Fields(line[1])...)
	}
	return tcpPorts(ports), err == nil
}

// containersIn returns the nodes of the compose file or the Dockerfile in dir, or nil if it has neither.
func containersIn(dir string) (*containers, error) {
	exposed, hasDockerfile := exposedBy(dir)
	variants := composeFiles(dir, variantNames)
	for _, name := range append(composeFiles(dir, composeNames), variants...) {
		text, err := plaintext.ReadConfig(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		isVariant := slices.Contains(variants, name)
		isUsual := path.Dir(name) == "." && !isVariant
		var project struct{ Services map[string]composeService }
		if err := yaml.Unmarshal(text, &project); err != nil && isUsual { // another one may be a template
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		nodes := likelyNodes(project.Services)
		isDependency := len(nodes) == 1 && project.Services[nodes[0]].isDependency(project.Services)
		if (hasDockerfile || !isUsual) && isDependency || !isUsual && len(nodes) == 0 {
			continue
		}
		if isVariant && (len(nodes) == 1 || project.Services[nodes[0]].source(project.Services) == "") {
			continue // it is for development, or only adds to another file
		}
		if !hasDockerfile {
			exposed, _ = exposedBy(filepath.Join(dir, path.Dir(name)))
		}
		c := &containers{source: name, keys: fmt.Sprintf("compose = %q\n", name), nodes: nodes, exposed: exposed,
			ports: map[string][]string{}}
		for _, node := range nodes {
			c.ports[node] = tcpPorts(project.Services[node].ports())
			c.inner = append(c.inner, project.Services[node].peerPorts()...)
		}
		c.data = dataKey(project.Services, nodes)
		return c, nil
	}
	if !hasDockerfile {
		return nil, nil
	}
	return &containers{source: "Dockerfile", keys: template("dockerfile.toml"), exposed: exposed}, nil
}

type composeService struct {
	Image         string
	Build         any
	Ports, Expose []any
	Volumes       []any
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

// dataKey returns the key data, after a line break. A bind mount needs it to start empty, and a node without any mount
// needs it to get a volume.
func dataKey(services map[string]composeService, nodes []string) string {
	var targets []string
	mounted := false
	for _, node := range nodes {
		for _, volume := range services[node].Volumes {
			mounted = true
			if long, is := volume.(map[string]any); is {
				volume = fmt.Sprint(long["source"], ":", long["target"])
			}
			if found := dataMount.FindStringSubmatch(fmt.Sprint(volume)); found != nil {
				targets = append(targets, found[1])
			}
		}
	}
	switch {
	case !mounted:
		return "\n# data = \"/data\" # where a node keeps its data; without this key, a missing fsync passes"
	case len(targets) == len(nodes) && len(slices.Compact(targets)) == 1:
		return fmt.Sprintf("\ndata = %q # where a node keeps its data; it starts empty in each cluster", targets[0])
	}
	return ""
}

// dataMount matches the writable bind mount of a directory whose name in the container has the word data.
var dataMount = regexp.MustCompile(`^[./~$].*:(/[\w/-]*data[\w/-]*)(?::(?:rw|z|Z|cached|delegated))?$`)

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

var (
	// clientKey matches a key of a template that concerns the client, with the comment above it.
	clientKey = regexp.MustCompile(`(?m)(^#.*\n)*^(client|workloads|isolation|sql\.protocol|program\.coup-client) +=.*\n`)
	portKey   = regexp.MustCompile(`(?m)^port += (\d+)`)
)

// replaceServer returns a test with the same client, and the containers in the place of its example server.
func (c *containers) replaceServer(test []File) []File {
	example := test[0].Text
	var usual string
	if key := portKey.FindStringSubmatch(example); key != nil {
		usual = key[1]
	}
	text := fmt.Sprintf(template("containers.toml"), c.source, c.keys, c.nodeKeys(usual)+c.data,
		strings.Join(clientKey.FindAllString(example, -1), ""))
	files := []File{{SystemFile, "tests the nodes of " + c.source + "; check its keys nodes and port", text}}
	for _, f := range test[1:] {
		if !strings.HasPrefix(f.Path, "coup_server.") && f.Path != startScript {
			files = append(files, f)
		}
	}
	return files
}
