package command

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker/record"
	"coup/internal/campaign/shard"
	"coup/internal/results/archive"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
	"coup/internal/run/runner"
)

// notStarted is the name under which a test that could not start is stored.
const notStarted = "not-started"

// recordFailedStart stores a harness error for a test that ended without a verdict, if the latest run is an earlier
// pass. A CI job would otherwise publish that pass. An earlier failure stays the latest run, so that a typing mistake
// does not change what `coup replay` refers to.
func (a *app) recordFailedStart(cmd *cobra.Command, began time.Time, message string) {
	tests := []string{"batch", "merge", "run", "soak", "sweep", "verify"}
	if cmd == nil || isChild() || !slices.Contains(tests, cmd.Name()) ||
		slices.Contains(a.arguments, "--dry-run") || slices.Contains(a.arguments, "--print") {
		return
	}
	results := cmp.Or(a.valueOf("--results"), runner.Defaults().Results)
	if s, err := shard.Parse(a.valueOf("--shard"), os.Getenv); err == nil {
		shard.FailedToStart(results, cmd.Name(), s, began)
	}
	if cmd.Name() == "merge" {
		results = cmp.Or(cmd.Flags().Arg(0), results)
	}
	root := filepath.Join(results, "runs")
	latest := archive.At(filepath.Join(root, "latest")) // a cache may have turned the link into a directory
	if dir, err := rundir.Latest(root); latest.Dir == "" && err == nil {
		latest = archive.At(dir)
	}
	if latest.Verdict != string(record.Pass) || latest.Started.After(began) {
		return
	}
	system, _ := cmd.Flags().GetString("system")
	options, _ := json.Marshal(map[string]string{"system": cmp.Or(system, "unknown")}) // strings cannot fail
	dir, err := rundir.CreateSeries(root, notStarted, began)
	if err != nil {
		_ = os.Remove(filepath.Join(root, "latest"))
		return
	}
	_ = report.Series{Info: rundir.Info{Name: cmd.Name(), Started: began.UTC(), Options: options},
		Verdict: record.Harness, Line: "The test could not start.",
		Findings: []report.Finding{{Name: cmd.CommandPath(), Verdict: record.Harness, Reasons: []string{message}}},
	}.Write(dir) // the message has been printed
	_ = web.WriteIndex(results)
}

// valueOf returns the last value of a flag, or "". Unlike the parser, it does not stop at the first invalid flag.
func (a *app) valueOf(flag string) (last string) {
	for i, word := range a.arguments {
		if value, is := strings.CutPrefix(word, flag+"="); is {
			last = value
		} else if word == flag && i+1 < len(a.arguments) {
			last = a.arguments[i+1]
		}
	}
	return last
}
