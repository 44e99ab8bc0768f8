package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/cli"
	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/report"
	"coup/internal/terminal"
	"coup/raftlab/explore"
	"coup/raftlab/scenario"
)

func (h Host) newExplore() *cobra.Command {
	o := explore.Options{Bounds: explore.Bounds{Voters: 3, Elections: 2, Requests: 1, Crashes: 1}}
	var budget time.Duration
	var memory int64
	var asJSON bool
	var save, diagram, write string
	var all bool
	var bounds pflag.FlagSet // of one search
	cmd := &cobra.Command{
		Use:   "explore",
		Short: "Go through all schedules of a small cluster, on the real Raft core",
		Long: `Go through every order of timeouts, deliveries, losses, crashes and requests of a small cluster, each as often
as a bound allows, breadth first, on the node's own Raft core. All invariants are checked after every step. What
breaks one is printed as a scenario: there is no shorter one.

With --all it does a series of searches, which together cover what most known bugs of Raft need.

Exit codes: 0 all states were seen and nothing is broken, 1 an invariant is broken, 2 the time or the memory
ended first.`,
		Example: `  coup explore
  coup explore --elections 3 --requests 2 --crashes 0
  coup explore --all --write docs/node/explore.md
  coup explore --learners 1 --changes 1 --elections 1 --diagram violation.svg`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case budget < 0:
				return cli.Usagef("--budget: %v: it cannot be negative", budget)
			case memory < 64:
				return cli.Usagef("--memory: %d: it must be at least 64 MiB", memory)
			case o.Workers < 0 || o.Workers > 256:
				return cli.Usagef("--workers: %d: it must be from 1 to 256, or 0 for one a core", o.Workers)
			}
			if err := o.Bounds.Validate(); err != nil {
				return cli.Usage(err)
			}
			if write != "" && !all {
				return cli.Usagef("--write goes with --all")
			}
			o.Memory = memory << 20
			t := h.terminal(os.Stdout)
			ctx, _, release := terminal.Interrupts(cmd.Context(), t)
			defer release()
			if budget > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, budget)
				defer cancel()
			}
			if all {
				var own error
				bounds.VisitAll(func(f *pflag.Flag) {
					if f.Changed {
						own = cli.Usagef("--%s: each search of --all has its own", f.Name)
					}
				})
				if own != nil {
					return own
				}
				return exploreAll(ctx, cmd, o, asJSON, save, diagram, write)
			}
			r, err := explore.Run(ctx, o)
			if err != nil {
				return err
			}
			return tellExploration(cmd.OutOrStdout(), explore.Covered{Result: r}, asJSON, save, diagram)
		},
	}
	flags, b := cmd.Flags(), &o.Bounds
	bounds.IntVar(&b.Voters, "nodes", b.Voters, "voters, of which the first leads at the beginning")
	bounds.IntVar(&b.Learners, "learners", b.Learners, "learners, for --changes to promote")
	bounds.IntVar(&b.Stranded, "stranded", b.Stranded,
		"commands that only the first leader has in its log when the search begins")
	bounds.IntVar(&b.Elections, "elections", b.Elections, "how often a timeout ends, and a node campaigns")
	bounds.IntVar(&b.Requests, "requests", b.Requests, "commands of clients")
	bounds.IntVar(&b.Crashes, "crashes", b.Crashes, "crashes, about any write or between two steps")
	bounds.IntVar(&b.Changes, "changes", b.Changes,
		"changes of members: a voter removed, demoted, or replaced by a learner")
	bounds.IntVar(&b.Reads, "reads", b.Reads, "reads, at any node")
	bounds.IntVar(&b.Heartbeats, "heartbeats", b.Heartbeats, "how often a leader sends heartbeats")
	bounds.IntVar(&b.Duplicates, "duplicates", b.Duplicates, "messages that arrive twice")
	bounds.IntVar(&b.Losses, "losses", b.Losses, "lost messages of which the sender is told; any others may be lost anyway")
	bounds.IntVar(&b.Snapshots, "snapshots", b.Snapshots, "snapshots, each followed by the truncation of the log")
	bounds.IntVar(&b.Steps, "steps", b.Steps, "steps of a schedule at most; 0 for as many as the other bounds allow")
	bounds.IntVar(&b.AppendBytes, "append-bytes", b.AppendBytes,
		"how much data an append holds, though always one entry; 1 sends commands one by one, 0 all at once")
	flags.AddFlagSet(&bounds)
	flags.BoolVar(&all, "all", false, "do a series of searches, each with bounds of its own")
	cli.WriteFlag(flags, &write, "with --all: page to write the table of what was covered into, between its markers")
	flags.IntVar(&o.Workers, "workers", 0, "processors to use; 0 for all")
	flags.Int64Var(&memory, "memory", 4096, "MiB that the states may take, about; then the search ends")
	flags.DurationVar(&budget, "budget", 0, "end the search after that long; 0 for no limit")
	flags.BoolVar(&asJSON, "json", false, "print the result as JSON, and nothing else; with --all one after the other")
	flags.StringVar(&save, "scenario", "", "file for the scenario of a violation")
	flags.StringVar(&diagram, "diagram", "", "file for its sequence diagram (.svg or .mmd)")
	return cmd
}

// exploreAll does the series of searches. A violation ends it.
func exploreAll(ctx context.Context, cmd *cobra.Command, o explore.Options, asJSON bool,
	save, diagram, write string) error {
	rows := [][]string{{"search", "bounds", "states", "most steps"}}
	var found []string // by searches that did not see all states without a violation
	var ended error
	states := 0
	err := explore.Cover(ctx, o, func(c explore.Covered) {
		states += int(c.States)
		rows = append(rows, []string{c.Name, c.Bounds.String(), format.Count(int(c.States)), fmt.Sprint(c.Depth)})
		if c.Verdict() != explore.NothingBroken {
			found = append(found, c.Name+": "+c.Verdict())
		}
		if !asJSON {
			fmt.Fprintf(cmd.OutOrStdout(), "%s\n  ", c.Name)
		}
		if told := tellExploration(cmd.OutOrStdout(), c, asJSON, save, diagram); ended == nil || c.Failure != nil {
			ended = told
		}
	})
	if err != nil || write == "" {
		return errors.Join(err, ended)
	}
	result := "Each search: " + explore.NothingBroken
	if len(found) > 0 {
		result = strings.Join(found, "; ")
	}
	text := docgen.Table(rows) + fmt.Sprintf("\n%s. %s states took %s of processor time (%s).\n", result,
		format.Count(states), format.Seconds(process.Time()), docgen.CPU())
	line := "`make explore` goes through these searches, and writes here what they covered."
	return errors.Join(ended, docgen.Write(write, "All schedules at small scope", "explored", line, text))
}

func tellExploration(w io.Writer, r explore.Covered, asJSON bool, save, diagram string) error {
	code := cli.ExitCode(0)
	switch {
	case r.Failure != nil:
		code = 1
	case !r.Whole:
		code = 2
	}
	if asJSON {
		if err := report.EncodeJSON(w, r); err != nil {
			return err
		}
	} else {
		rate := float64(r.States) / r.Took.Minutes()
		switch {
		case r.Failure != nil:
			fmt.Fprintf(w, "%s: %s\n%d steps lead there, and no fewer:\n\n%s\n", r.Failure.Invariant, r.Failure.Text,
				r.Failure.Steps, r.Failure.Scenario)
		case r.Whole:
			fmt.Fprintf(w, "%s, any loss and order: all %s states, nothing broken\n", r.Bounds, format.Count(int(r.States)))
		default:
			fmt.Fprintf(w,
				"%s, any loss and order: %s; nothing is broken in the %s states seen, which are all of up to %d steps\n",
				r.Bounds, r.Ended, format.Count(int(r.States)), r.Depth)
		}
		fmt.Fprintf(w, "%s states in %v, %s a minute; up to %d steps\n", format.Count(int(r.States)),
			r.Took.Round(time.Millisecond), format.Count(int(rate)), r.Depth)
	}
	if r.Failure != nil {
		if err := playFailure(w, r.Failure, asJSON, save, diagram); err != nil {
			return err
		}
	}
	if code == 0 {
		return nil
	}
	return code
}

// playFailure plays a violation on simulated nodes, whole ones, and draws it.
func playFailure(w io.Writer, f *explore.Failure, quiet bool, save, diagram string) error {
	if save != "" {
		if err := os.WriteFile(save, []byte(f.Scenario), 0o644); err != nil {
			return err
		}
	}
	sc, err := scenario.Parse("violation.txt", f.Scenario)
	if err != nil {
		return fmt.Errorf("the violation cannot be played: %w", err)
	}
	if diagram != "" {
		if err := drawScenarios([]*scenario.Scenario{sc}, diagram, ""); err != nil {
			return err
		}
	}
	if quiet {
		return nil
	}
	played := sc.Run(scenario.Options{Unhealed: true})
	if played.Passed {
		return errors.New("on simulated nodes the scenario breaks nothing")
	}
	_, err = fmt.Fprintf(w, "Played on simulated nodes: %s\n", played.Error)
	return err
}
