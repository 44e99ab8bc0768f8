package commands

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/raftlab/scenario"
	"coup/raftnode/actionlog"
)

func newScenario() *cobra.Command {
	var asJSON, quiet bool
	var workers int
	var diagrams, traces string
	cmd := &cobra.Command{
		Use:   "scenario FILES|DIRS...",
		Short: "Play plain-text scenarios in the simulator",
		Long: `Play each file, and each *.txt file in a directory, in its own simulation. All invariants are checked
after every line. After the last line, all faults are healed and the cluster must converge. The file
name - means standard input. See docs/node/scenarios.md for the language.

Exit codes: 0 all scenarios passed, 1 a scenario failed, 254 a scenario is invalid.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := scenario.FindFiles(args...)
			if err != nil {
				return cli.Usage(err)
			}
			began := time.Now()
			parsed := make([]*scenario.Scenario, len(files))
			for i, file := range files {
				if parsed[i], err = parseScenario(file); err != nil {
					return cli.Usage(err)
				}
			}
			results := playScenarios(parsed, workers)
			failed := 0
			for _, r := range results {
				if !r.Passed {
					failed++
				}
			}
			if err := drawScenarios(parsed, diagrams, traces); err != nil {
				return err
			}
			if asJSON {
				err = rundir.EncodeJSON(cmd.OutOrStdout(), results)
			} else {
				printScenarios(cmd.OutOrStdout(), results, quiet, time.Since(began))
			}
			if err == nil && failed > 0 {
				return cli.ExitCode(1)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "write results as JSON")
	cmd.Flags().StringVar(&diagrams, "diagram", "",
		"write sequence diagrams: to a file (.svg or .mmd) for one scenario, or a directory for several")
	cmd.Flags().StringVar(&traces, "trace", "",
		"write action logs: to a file (.ndjson) for one scenario, or a directory for several")
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only failures")
	cmd.Flags().IntVar(&workers, "workers", 2, "number of scenarios to play in parallel")
	return cmd
}

// drawScenarios runs the scenarios again to write their diagrams and action logs, as requested.
func drawScenarios(all []*scenario.Scenario, diagrams, traces string) error {
	for _, kept := range []struct{ flag, to, format string }{{"diagram", diagrams, "svg"}, {"trace", traces, "ndjson"}} {
		if kept.to == "" {
			continue
		}
		format, err := diagramFormat(kept.to)
		if err != nil {
			return cli.Usagef("--%s: %w", kept.flag, err)
		}
		single := format != "" && !cli.IsDir(kept.to)
		if single && len(all) > 1 {
			return cli.Usagef("--%s: %s is a single file, but there are %d scenarios; give a directory", kept.flag, kept.to, len(all))
		}
		if !single {
			format = kept.format
		}
		for _, s := range all {
			path := kept.to
			if !single {
				inside := s.File[len(filepath.VolumeName(s.File)):] // drop any drive letter
				path = filepath.Join(kept.to, strings.TrimSuffix(filepath.Clean(inside), ".txt")+"."+format)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					return err
				}
			}
			if err := keepActions(s, path, format); err != nil {
				return err
			}
		}
	}
	return nil
}

func keepActions(s *scenario.Scenario, path, format string) (err error) {
	var actions []actionlog.Action
	// The result is reported separately.
	_ = s.Run(scenario.Options{Unhealed: true, Actions: func(a actionlog.Action) { actions = append(actions, a) }})
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	return formats[format](file, actions, actionlog.View{})
}

func parseScenario(file string) (*scenario.Scenario, error) {
	if file == scenario.StandardInput {
		text, err := plaintext.ReadOpen(os.Stdin, "standard input")
		if err != nil {
			return nil, err
		}
		return scenario.Parse("standard input", migrate.Scenario(string(text)))
	}
	text, err := plaintext.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return scenario.Parse(file, migrate.Scenario(string(text)))
}

// playScenarios runs scenarios in parallel and returns their results in order.
func playScenarios(all []*scenario.Scenario, workers int) []*scenario.Result {
	results := make([]*scenario.Result, len(all))
	var running errgroup.Group
	running.SetLimit(max(1, workers))
	for i, s := range all {
		running.Go(func() error {
			results[i] = s.Run(scenario.Options{})
			return nil
		})
	}
	_ = running.Wait() // failures are in the results
	return results
}

func printScenarios(w io.Writer, results []*scenario.Result, quiet bool, took time.Duration) {
	failed := 0
	for _, r := range results {
		switch {
		case !r.Passed:
			failed++
			fmt.Fprintf(w, "FAIL  %s  %s\n      %s\n", r.File, r.Title, r.Error)
			indent(w, r.State)
			indent(w, r.Output)
		case !quiet:
			fmt.Fprintf(w, "pass  %-50s %5d ticks %6.1f ms\n", r.File, r.Ticks, float64(r.Took.Microseconds())/1000)
			indent(w, r.Output)
		}
	}
	fmt.Fprintf(w, "%s: %d passed, %d failed, in %.1f s\n", format.Of(len(results), "scenario"), len(results)-failed,
		failed, took.Seconds())
}

func indent(w io.Writer, text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintf(w, "      %s", line)
	}
}
