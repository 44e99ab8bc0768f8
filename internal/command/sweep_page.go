package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/report"
	"coup/internal/version"
	"coup/internal/web"
	"coup/raftlab/commands"
)

// about returns a sweep's metadata, for its report and the list of runs.
func (f *sweepFlags) about(begun time.Time) report.Info {
	words := []string{}
	for _, word := range os.Args {
		words = append(words, report.Quote(word))
	}
	if !slices.ContainsFunc(words,
		func(word string) bool {
			return strings.HasPrefix(word, "--first") && !strings.Contains(word, commands.Today)
		}) {
		words = append(words, fmt.Sprintf("--first=%d", f.Options.First)) // the last --first wins
	}
	return sweepInfo(f.environment, f.Options.First, begun, map[string]any{
		"workload": f.Options.Workload, "nodes": f.Options.MaxNodes, "faults": strings.Split(f.FaultList, ","),
		"repeat": strings.Join(words, " "),
	})
}

func sweepInfo(environment string, first uint64, begun time.Time, options map[string]any) report.Info {
	text, _ := json.Marshal(options) // strings and numbers cannot fail
	return report.Info{
		Name: "sweep", Seed: first, Command: os.Args, Environment: environment, Options: text, Started: begun.UTC(),
		Timeline: checker.Timeline{End: time.Since(begun)}, Versions: map[string]string{"raftnode": version.Self()},
	}
}

// notEnded is the note in a sweep's provisional report, which remains if the sweep is killed.
const notEnded = "The sweep has not finished: it is still running, or was killed."

// keep writes a sweep's report into a new directory. It does not change which run is the latest, because the sweep
// stores no run that could be inspected.
func keep(page report.Series, results string) (dir string, err error) {
	if dir, err = report.MakeDirectory(filepath.Join(results, "runs", "sweep"), page.Info.Started); err != nil {
		return "", fmt.Errorf("the sweep's report could not be written: %w", err)
	}
	if err := page.Write(dir); err != nil {
		return "", fmt.Errorf("the sweep's report could not be written: %w", err)
	}
	_ = web.WriteIndex(results) // writing the report already reveals write errors
	return dir, nil
}
