package waits

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/process"
)

// A wait is a command to time. Its arguments may contain the placeholders of [project.expand].
type wait struct {
	name, arguments string
	// prepare stores the command's input in a project. It may be nil.
	prepare func(*testing.B, project)
}

// growing are the commands whose time depends on their input.
var growing = []wait{
	{"run-simulated", "run --env sim --duration {minutes}", nil},
	{"run-namespaces", "run --env netns --faults kill-leader --duration {seconds}", nil},
	{"soak", "soak --env netns --nodes 3 --faults kill-leader --window 15s --duration {seconds}", nil},
	{"sweep", "sweep --seeds {hundreds}", nil},
	{"check-run", "check latest", storeRun},
	{"check-file", "check history.edn", storeHistory},
	{"export", "export latest", storeRun},
	{"logs", "logs latest", storeRun},
	{"report", "report --print latest", storeRun},
	{"compare", "compare latest latest", storeRun},
	{"replay", "replay latest", storeRun},
	{"diagram", "diagram latest --format text", storeActionLog},
	{"diagram-at-end", "diagram latest --format text --from {seconds}", storeActionLog},
	{"runs", "runs", storeManyRuns},
}

// constant are the commands without an input.
var constant = []string{"version", "faults --env netns", "systems", "explain pass", "init", "doctor --env netns"}

// BenchmarkCommands reports the time from the start of a command to its exit, its CPU time and its peak memory.
func BenchmarkCommands(b *testing.B) {
	bin := b.TempDir()
	output, err := exec.CommandContext(b.Context(), "go", "build", "-o", bin, "coup/cmd/coup", "coup/cmd/raftnode").
		CombinedOutput()
	require.NoError(b, err, "%s", output)
	coup := filepath.Join(bin, "coup")
	for _, arguments := range constant {
		b.Run(strings.Fields(arguments)[0], func(b *testing.B) { measure(b, coup, 1, wait{arguments: arguments}) })
	}
	for _, w := range growing {
		for _, scale := range []int{1, 10} {
			b.Run(fmt.Sprintf("%s/%dx", w.name, scale), func(b *testing.B) { measure(b, coup, scale, w) })
		}
	}
}

// measure gives each iteration a new project, so that no command profits from what an earlier one has stored.
func measure(b *testing.B, coup string, scale int, w wait) {
	var took, cpu time.Duration
	var memory int64
	for range b.N {
		p := project{coup: coup, dir: b.TempDir(), scale: scale}
		if w.prepare != nil {
			w.prepare(b, p)
		}
		begun := time.Now()
		state := p.run(b, w.arguments)
		took += time.Since(begun)
		cpu += state.UserTime() + state.SystemTime()
		memory = max(memory, process.PeakMemory(state))
	}
	b.ReportMetric(0, "ns/op") // it would include the preparation
	b.ReportMetric(took.Seconds()/float64(b.N), "s")
	b.ReportMetric(cpu.Seconds()/float64(b.N), "CPU-s")
	b.ReportMetric(float64(memory>>20), "MiB")
}

// A project is a directory in which commands run.
type project struct {
	coup, dir string
	scale     int // 1 for the usual size
}

// expand replaces the placeholders with the scale times 1 minute, 15 seconds, and 100.
func (p project) expand(arguments string) []string {
	return strings.Fields(strings.NewReplacer("{minutes}", fmt.Sprintf("%dm", p.scale),
		"{seconds}", fmt.Sprintf("%ds", 15*p.scale), "{hundreds}", fmt.Sprint(100*p.scale)).Replace(arguments))
}

// run runs coup, and discards its standard output. A short test may be inconclusive, but must not fail.
func (p project) run(b *testing.B, arguments string) *os.ProcessState {
	const inconclusive = 2
	var stderr bytes.Buffer
	cmd := exec.CommandContext(b.Context(), p.coup, p.expand(arguments)...)
	cmd.Dir, cmd.Stderr = p.dir, &stderr
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != inconclusive {
		require.NoError(b, err, "coup %s: %s", arguments, &stderr)
	}
	return cmd.ProcessState
}

func storeRun(b *testing.B, p project) { p.run(b, "run --env sim --duration {minutes}") }

func storeHistory(b *testing.B, p project) {
	storeRun(b, p)
	p.run(b, "export latest --output history.edn")
}

func storeActionLog(b *testing.B, p project) {
	p.run(b, "run --env sim --nodes 3 --faults kill-leader --action-log --duration {seconds}")
}

// storeManyRuns stores the scale times 100 copies of a short run.
func storeManyRuns(b *testing.B, p project) {
	p.run(b, "run --env sim --faults kill-leader --duration 10s")
	runs, err := filepath.Glob(filepath.Join(p.dir, "results", "runs", "run", "2*"))
	require.NoError(b, err)
	require.Len(b, runs, 1)
	for i := 1; i < 100*p.scale; i++ {
		require.NoError(b, os.CopyFS(fmt.Sprintf("%s-%d", runs[0], i+1), os.DirFS(runs[0])))
	}
}
