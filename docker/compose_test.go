package docker

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func needCompose(t *testing.T) {
	if _, err := exec.LookPath("docker-compose"); err != nil && exec.Command("docker", "compose", "version").Run() != nil {
		t.Skip("Compose is not installed")
	}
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
