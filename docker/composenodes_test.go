package docker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"coup/cluster"
)

func parseCompose(t *testing.T, text string) composeFile {
	t.Helper()
	f := composeFile{project: "run"}
	require.NoError(t, yaml.Unmarshal([]byte(text), &f))
	return f
}

func TestWhichServicesAreNodes(t *testing.T) {
	const job = "{a: {depends_on: {b: {condition: service_completed_successfully}}}, b: {}}"
	for _, c := range []struct{ services, listed, nodes, refusal string }{
		{services: "{a: {}, b: {depends_on: [a]}}", nodes: "ab"},
		{services: "{a: {}, b: {}}", listed: "b a", nodes: "ba"},
		{services: job, nodes: "a"},
		{services: job, listed: "b", refusal: "depends_on"},
		{services: "{a: {deploy: {replicas: 3}}, b: {scale: 2}, c: {scale: 0}}", nodes: "aaabb"},
		{services: "{a: {scale: 0}}", listed: "a", refusal: "replicas"},
		{services: "{a: {network_mode: 'service:b'}, b: {}}", nodes: "b"},
		{services: "{a: {}, b: {network_mode: host}}", refusal: "network_mode host"},
		{services: "{a: {}, b: {network_mode: host}}", listed: "a", nodes: "a"},
		{services: "{a: {profiles: [active]}, b: {profiles: [debug]}}", nodes: "a"},
		{services: "{a: {}, b: {profiles: [debug]}}", listed: "b", refusal: "COMPOSE_PROFILES"},
	} {
		f := parseCompose(t, "services: "+c.services)
		f.keepProfiles([]string{"active"})
		owners, err := f.nodeServices(strings.Fields(c.listed))
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, c)
		}
		nodes := ""
		for _, service := range owners {
			nodes += strings.Repeat(service, f.replicas(service))
		}
		require.Equal(t, c.nodes, nodes, c)
	}
}

// Catches a power loss by default on data that belongs to the user, or that two containers share.
func TestWhichVolumesLoseDataByDefault(t *testing.T) {
	const volumes = "\nvolumes: {x: {}, y: {name: run_y}, kept: {name: kept}, ext: {external: true}, " +
		"nfs: {driver_opts: {type: nfs}}}"
	for services, owned := range map[string]bool{
		"{a: {volumes: ['x:/data:rw', '/etc/a:/etc/a:ro']}}":      true,
		"{a: {volumes: [{type: volume, source: y, target: /d}]}}": true,
		"{a: {scale: 3, volumes: [/data]}}":                       true,
		"{a: {scale: 3, volumes: ['x:/data']}}":                   false,
		"{a: {volumes: ['x:/data']}, b: {volumes: ['x:/data']}}":  false,
		"{a: {volumes: ['x:/data']}, b: {volumes_from: [a]}}":     false,
		"{a: {volumes: ['/srv:/data']}}":                          false,
		"{a: {volumes: ['kept:/data']}}":                          false,
		"{a: {volumes: ['ext:/data']}}":                           false,
		"{a: {volumes: ['nfs:/data']}}":                           false,
	} {
		require.Equal(t, owned, parseCompose(t, "services: "+services+volumes).ownsVolumes([]string{"a"}), services)
	}
}

func TestHostsThatDependOnTheProjectName(t *testing.T) {
	f := parseCompose(t, "services: {db: {command: ['--join=shop-db-1:7000']}}")
	require.ErrorContains(t, f.checkProjectName("shop"), "shop-db-1")
	require.NoError(t, f.checkProjectName("hop"))
	f = parseCompose(t, "services: {db: {container_name: shop-db-1, environment: {JOIN: 'shop-db-1:7000'}}}")
	require.NoError(t, f.checkProjectName("shop"))
}

func TestOnlyADefaultComposeFileHasAnOverride(t *testing.T) {
	t.Chdir(t.TempDir())
	require.Len(t, composeFiles("compose.yaml"), 1)
	require.NoError(t, os.WriteFile("compose.override.yaml", nil, 0o644))
	require.Equal(t, []string{"compose.yaml", "compose.override.yaml"}, composeFiles("compose.yaml"))
	require.Len(t, composeFiles(filepath.Join(".", "cluster.yaml")), 1)
}

func TestAServiceMayHaveItsOwnPort(t *testing.T) {
	system := cluster.Traits{Port: 8001, Attached: &cluster.Attachment{ServicePorts: map[string]int{"b": 8002}}}
	for services, want := range map[string]int{"a": 8001, "b": 8002, "sidecar b": 8002, "b sidecar": 8002} {
		var n foundNode
		for service := range strings.FieldsSeq(services) {
			config := &container.Config{Labels: map[string]string{composeService: service}}
			n.parts = append(n.parts, container.InspectResponse{Config: config})
		}
		require.Equal(t, want, n.traits(system).ServingPort(), services)
	}
}
