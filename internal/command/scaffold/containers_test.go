package scaffold

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems/file"
)

func dirWith(t *testing.T, name, text string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	return dir
}

func TestInitStartsFromExistingContainers(t *testing.T) {
	const compose = `services:
  admin: {image: ui, ports: ["80:80"]}
  kv1: &node
    build: .
    ports: ["53:53/udp", "127.0.0.1:8001:8000", {target: 7000}]
    depends_on: {setup: {condition: service_completed_successfully}}
  kv2: {<<: *node, ports: ["8002:8000"]}
  setup: {build: .}
  shell: {build: ., profiles: [debug]}
`
	variants := []Options{{Language: Python}, {Language: Go}}
	for _, protocol := range Protocols() {
		variants = append(variants, Options{Language: Python, Protocol: protocol})
	}
	for _, c := range []struct{ name, text, want string }{
		{"compose.yml", compose, `compose = "compose.yml"\nnodes = \["kv1", "kv2"\].*\nport = 8000 .*found: 7000\n`},
		{"Dockerfile", "FROM scratch\nexpose 9000/tcp $OTHER\n", `(?s)\nbuild = "\.".*\nport = 9000 `},
	} {
		for _, o := range variants {
			dir := dirWith(t, c.name, c.text)
			files, err := Plan(dir, o)
			require.NoError(t, err)
			require.Regexp(t, c.want, files[0].Text)
			require.NoError(t, Write(dir, files))
			require.NoFileExists(t, filepath.Join(dir, "coup_server.py"))
			system, err := file.Read(filepath.Join(dir, SystemFile))
			require.NoError(t, err, o)
			require.Empty(t, system.Warnings(), o)
		}
	}
	_, err := Plan(dirWith(t, "compose.yaml", "services: ["), Options{Language: Python})
	require.ErrorContains(t, err, "compose.yaml: ")
}

func TestInitGuessesNodesWithImagesAndPortsOfTheirOwn(t *testing.T) {
	dir := dirWith(t, "compose.yaml", `services:
  a: {build: ., image: kv-a, ports: ["7001:7000", "8001:8001"]}
  b: {build: {context: ./, args: {ID: b}}, ports: ["7002:7000", "8002:8002"]}
  c: {image: kv-a, expose: [7000, 8003]}
  kv-client: {build: .}
  ui: {build: {context: ., dockerfile: Dockerfile.ui}}
`)
	files, err := Plan(dir, Options{Language: Python, Protocol: "http"})
	require.NoError(t, err)
	require.NoError(t, Write(dir, files))
	system, err := file.Read(filepath.Join(dir, SystemFile))
	require.NoError(t, err)
	traits := system.Traits()
	require.Equal(t, []string{"a", "b", "c"}, traits.Attached.Services)
	require.Equal(t, 8001, traits.Port)
	require.Equal(t, map[string]int{"b": 8002, "c": 8003}, traits.Attached.ServicePorts)
}

func TestInitDoesNotTakeThePortOfThePeersForThatOfClients(t *testing.T) {
	for _, settings := range []string{
		`environment: [SERVER_PORT=2221, RAFT_PORT=1111]`,
		`environment: {RAFT_HTTP_PORT: 2221, RAFT_PORT: 1111}`,
		`command: kv --raft-addr a:1111 --listen :2221`,
		`command: ["-peers=a:1111,b:1111", "-port", "2221"]`,
	} {
		dir := dirWith(t, "compose.yaml", "services:\n  a:\n    image: kv\n    expose: [1111, 2221]\n    "+settings)
		files, err := Plan(dir, Options{Language: Python, Protocol: "http"})
		require.NoError(t, err)
		require.Regexp(t, `\nport = 2221 .*found: 1111\n`, files[0].Text, settings)
	}
}

func TestInitPrefersTheDockerfileToAComposeFileOfDependencies(t *testing.T) {
	for services, want := range map[string]string{
		`{db: {image: neo4j}, metrics: {image: prometheus}}`: `build = "."`,
		`{db: {image: neo4j}, kv: {build: .}}`:               `nodes = ["kv"]`,
		`{a: {image: kv}, b: {image: kv}}`:                   `nodes = ["a", "b"]`,
		`{kv: {image: kv, deploy: {replicas: 3}}}`:           `nodes = ["kv"]`,
		`{kv: {image: kv, scale: 3}}`:                        `nodes = ["kv"]`,
	} {
		dir := dirWith(t, "compose.yaml", "services: "+services)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\n"), 0o644))
		files, err := Plan(dir, Options{Language: Python, Protocol: "http"})
		require.NoError(t, err)
		require.Contains(t, files[0].Text, want, services)
	}
}

func TestInitFindsAComposeFileInADeploymentDirectory(t *testing.T) {
	const nodes = "services: {a: {build: ..}, b: {build: ..}}"
	for _, c := range []struct{ path, text, want string }{
		{"deploy/docker-compose.yml", nodes, `compose = "deploy/docker-compose.yml"`},
		{"deployments/local/compose.yaml", nodes, `compose = "deployments/local/compose.yaml"`},
		{"deploy/compose.yaml", "services: {metrics: {image: prometheus}}", `build = "."`},
		{"deploy/compose.yaml", "services: {{ range", `build = "."`},
		{"deploy/docker-compose.3node.yml", nodes, `compose = "deploy/docker-compose.3node.yml"`},
		{"compose-cluster.yaml", nodes, `compose = "compose-cluster.yaml"`},
		{"compose.dev.yaml", "services: {a: {build: .}}", `build = "."`},
		{"compose.debug.yaml", "services: {a: {ports: [1]}, b: {ports: [2]}}", `build = "."`},
		{"examples/compose.yaml", nodes, `build = "."`},
	} {
		dir := dirWith(t, "Dockerfile", "FROM scratch\nEXPOSE 9000\n")
		require.NoError(t, Write(dir, []File{{Path: c.path, Text: c.text}}))
		files, err := Plan(dir, Options{Language: Python})
		require.NoError(t, err)
		require.Contains(t, files[0].Text, c.want, c.path)
		require.Contains(t, files[0].Text, "port = 9000", c.path)
	}
}

// Catches the port of gRPC as the guess for some of three equal nodes.
func TestInitGuessesTheSameKindOfPortForEqualNodes(t *testing.T) {
	for _, c := range []struct {
		a, b, c, want string
	}{
		{"[50051, 8080]", "[50052, 8081]", "[50053, 8182]", `"a", "b:8081", "c:8182"].*\nport = 8080`},
		{"[9001, 7999]", "[9002, 8000]", "[9003, 8001]", `"a", "b:8000", "c:8001"].*\nport = 7999`},
		{"[50051, 3000]", "[50051, 3001]", "[50051, 3002]", `"a", "b:3001", "c:3002"].*\nport = 3000`},
		{"[9000]", "[9000, 8080]", "[9000, 8080]", `"a", "b", "c"].*\nport = 8080`},
		{"[8090, 8080], command: --grpc-addr :8090", "[8090, 8080]", "[]", `"a", "b", "c"].*\nport = 8080`},
	} {
		const services = "services: {a: {build: ., expose: %s}, b: {build: ., expose: %s}, c: {build: ., expose: %s}}"
		files, err := Plan(dirWith(t, "compose.yaml", fmt.Sprintf(services, c.a, c.b, c.c)), Options{Language: Python})
		require.NoError(t, err)
		require.Regexp(t, c.want, files[0].Text)
	}
}

// Catches a cluster that starts from a copy of the user's own data.
func TestInitGuessesTheDataDirectory(t *testing.T) {
	for volumes, want := range map[string]string{
		`["./data/NODE:/data", "./conf:/conf"]`:             "\ndata = \"/data\"",
		`[{type: bind, source: ./NODE, target: /app/data}]`: "\ndata = \"/app/data\"",
		`[]`:                         "\n# data = ",
		`["NODE:/data"]`:             "",
		`["./data.json:/data.json"]`: "",
		`["./seed:/data:ro"]`:        "",
	} {
		text := "services:\n"
		for _, node := range []string{"a", "b"} {
			text += fmt.Sprintf("  %s: {build: ., volumes: %s}\n", node, strings.ReplaceAll(volumes, "NODE", node))
		}
		files, err := Plan(dirWith(t, "compose.yaml", text), Options{Language: Python})
		require.NoError(t, err)
		require.Equal(t, want, regexp.MustCompile(`\n(# data = |data = \S+)`).FindString(files[0].Text), volumes)
	}
}
