package compose

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func parse(t *testing.T, text string) *Project {
	t.Helper()
	p := &Project{Name: "shop", tool: tool{dir: t.TempDir()}}
	require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(text, "DIR", p.tool.dir)), &p.File))
	return p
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
		f := parse(t, "services: "+c.services)
		f.keepProfiles([]string{"active"})
		owners, err := f.NodeServices(strings.Fields(c.listed))
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, c)
		}
		nodes := ""
		for _, service := range owners {
			nodes += strings.Repeat(service, f.Replicas(service))
		}
		require.Equal(t, c.nodes, nodes, c)
	}
}
