package command

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a doctor that accepts a node that cannot restart, rejects a correct one, or leaves its run behind.
func TestDoctorChecksTheLocalSystemInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	store := filepath.Join(t.TempDir(), "mortal")
	out, err := exec.Command("go", "build", "-C", root, "-o", store, "./internal/command/testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	for mode, works := range map[string]bool{"lives": true, "refuses": false} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			doctor := exec.Command("coup", "doctor", "--env", "netns", "--json")
			doctor.Dir = t.TempDir()
			put(t, filepath.Join(doctor.Dir, "coup.toml"),
				fmt.Sprintf("nodes = 1\nstart = [%q, %q, '{data}', ':{port}']\nclient = [%[1]q, 'client']", store, mode))
			out, err := doctor.Output()
			var found diagnosis
			require.NoError(t, json.Unmarshal(out, &found), "%v: %s", err, out)
			if !found.Environments[0].Usable {
				t.Skip("no namespaces")
			}
			checks := map[string]cluster.Capability{}
			for _, c := range found.Checks {
				checks[c.Name] = c
			}
			require.Equal(t, works, err == nil, string(out))
			require.Equal(t, "works at n1", checks["cas"].Detail)
			require.Equal(t, works, checks["restart"].OK, string(out))
			kept, _ := filepath.Glob(filepath.Join(doctor.Dir, "results/runs/*/*/run.json"))
			require.Equal(t, works, len(kept) == 0, kept)
		})
	}
}
