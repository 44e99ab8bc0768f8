package command

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/growth"
	"coup/checker/record"
	"coup/internal/campaign/soak"
)

// plantedBugs is added to the example store. It leaks memory and descriptors, and never compacts a second log. After
// 200 writes, it no longer refreshes its cache.
const plantedBugs = `
var (
	writes int
	cached = map[string]string{}
	leaked []any
)

func read(key, held string) string {
	if writes < 200 || cached[key] == "" || os.Getenv("BUG") != "stale" {
		cached[key] = held
	}
	return cached[key]
}

func leak(path string) {
	journal, _ := os.Create(path + ".journal")
	for range time.Tick(time.Second / 8) {
		file, _ := os.Open(os.DevNull)
		if os.Getenv("BUG") == "leak" && len(leaked) < 2000 {
			leaked = append(leaked, bytes.Repeat([]byte{1}, 1<<20), file)
			journal.Write(make([]byte, 32<<10))
		} else {
			file.Close()
		}
	}
}
`

// agingStore builds the example store with plantedBugs. It returns a function that writes its system file into dir.
func agingStore(t *testing.T) (describe func(dir, bug string)) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	stores, err := filepath.Abs("../../examples/stores")
	require.NoError(t, err)
	source, err := os.ReadFile(filepath.Join(stores, "single", "main.go"))
	require.NoError(t, err)
	program := filepath.Join(t.TempDir(), "store")
	put(t, program+".go", strings.NewReplacer(`"sync"`, `"sync"; "time"`, "flag.Parse()", "flag.Parse(); go leak(*path)",
		"fmt.Fprint(w, held)", "fmt.Fprint(w, read(key, held))", "default:", "default: writes++",
	).Replace(string(source))+plantedBugs)
	out, err := exec.Command("go", "build", "-o", program, program+".go").CombinedOutput()
	require.NoError(t, err, string(out))
	return func(dir, bug string) {
		put(t, filepath.Join(dir, "coup.toml"), fmt.Sprintf(`nodes = 1
start = [%q, "-listen", ":{port}", "-log", "{data}/store.db"]
environment = {BUG = %q}
client = ["python3", %q]`, program, bug, filepath.Join(stores, "client.py")))
	}
}

func TestASoakShowsWhatAgeDoesInNamespaces(t *testing.T) {
	describe := agingStore(t)
	const command = "soak --env netns --faults none --window 2s --warm-up 1s --concurrency 3 --rate 80 --seed 1"
	for bug, want := range map[string][]growth.Metric{"leak": {growth.Memory, growth.Files, growth.Data}, "none": nil} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			describe(dir, bug)
			_, verdict := coupIn(t, dir, command+" --duration 14s")
			require.Equal(t, map[string]record.Verdict{"leak": record.Inconclusive, "none": record.Pass}[bug], verdict)
			text, err := os.ReadFile(filepath.Join(dir, "results", "runs", "latest", "soak.json"))
			require.NoError(t, err)
			var report soak.Report
			require.NoError(t, json.Unmarshal(text, &report))
			var grew []growth.Metric
			for _, trend := range report.Trends {
				if !trend.Metric.IsTime() { // the machine may have become busier
					grew = append(grew, trend.Metric)
				}
			}
			require.Equal(t, want, grew)
		})
	}
	t.Run("replay", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		describe(dir, "stale")
		_, verdict := coupIn(t, dir, command+" --duration 1m")
		require.Equal(t, record.Violation, verdict)
		failed, err := filepath.EvalSymlinks(filepath.Join(dir, "results", "runs", "latest"))
		require.NoError(t, err)
		requireSameVerdict(t, dir, "replay --budget 2s "+failed, record.Violation)
		describe(dir, "none")
		requireSameVerdict(t, dir, "replay --budget 2s "+failed, record.Pass)
	})
}
