//go:build linux

package tutorials

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests follow the README as a new user would, with shorter runs.
func TestInitInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	bin := t.TempDir()
	out, err := exec.Command("go", "build", "-C", "../../..", "-o", bin, "./cmd/coup").CombinedOutput()
	require.NoError(t, err, "%s", out)
	const (
		run       = " && coup run --env netns --duration 6s --rate 50 --concurrency 3 --seed 1"
		powerLoss = run + " --faults kill-all --warm-up 1s --interval 2s --window 500ms"
	)
	for _, c := range []struct{ name, needs, script, want string }{
		{"python", "python3", "coup init" + run, "PASS"},
		{"go", "go", "coup init --language go" + run, "PASS"},
		{"lost write", "python3", "coup init && sed -i '/delete this line/d' coup_server.py" + powerLoss, "VIOLATION"},
		{"redis", "redis-server", "coup init --protocol redis" + run, "PASS"},
		// A server of which coup knows only the start command, and that does not sync.
		{"redis-compatible", "redis-server", `coup init --protocol redis && sed -i ` +
			`-e 's/^exec redis-server.*/exec redis-server --protected-mode no --dir {data} ` +
			`--appendonly yes --appendfsync no/' ` +
			`-e 's/"coup_client.py"/&, "basic"/' coup.toml` + powerLoss, "VIOLATION"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := exec.LookPath(c.needs); err != nil {
				t.Skip(err)
			}
			t.Parallel()
			shell := exec.CommandContext(t.Context(), "sh", "-c", c.script)
			shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "PATH="+bin+":/usr/bin:"+os.Getenv("PATH"))
			out, err := shell.CombinedOutput()
			require.Equal(t, c.want, verdict.FindString(string(out)), "%s", out)
			require.Equal(t, c.want == "PASS", err == nil, "%v: %s", err, out)
			require.Contains(t, string(out), "using ./coup.toml")
			limits := map[string][2]int{"PASS": {30, 15}, "VIOLATION": {50, 30}}[c.want]
			if !strings.Contains(string(out), "\n  2. ") { // the limits are for one failure
				_, printed, _ := strings.Cut(string(out), "  seed ")
				require.LessOrEqual(t, strings.Count(printed, "\n"), limits[0], printed)
				require.LessOrEqual(t, strings.Count(printed[verdict.FindStringIndex(printed)[0]:], "\n"), limits[1], printed)
			}
			require.Contains(t, string(out), "of my-store")
			require.FileExists(t, filepath.Join(shell.Dir, "results/runs/latest/report.html"))
		})
	}
}
