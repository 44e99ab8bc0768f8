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

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/results/rundir"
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
	var bounds pflag.FlagSet // the flags that apply only to a single search
	cmd := &cobra.Command{
		Use:   "explore",
		Short: "Model-check a small cluster on the real Raft core",
		Long: `Explore every ordering of timeouts, deliveries, losses, crashes and requests in a small cluster, up
to the given bounds. The search is breadth-first and runs raftnode's real Raft core. All invariants
are checked after every step, and a violation is printed as a shortest scenario that reproduces it.

--all runs a series of searches that together cover the conditions of most known Raft bugs.

Exit codes: 0 all states were explored with no violation, 1 an invariant was violated, 2 time or
memory ran out first.`,
		Example: `  coup explore
  coup explore --elections 3 --requests 2 --crashes 0
  coup explore --all --write docs/node/explore.md
  coup explore --learners 1 --changes 1 --elections 1 --diagram violation.svg`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case budget < 0:
				return cli.Usagef("--budget: %v: must not be negative", budget)
			case memory < 64:
				return cli.Usagef("--memory: %d: must be at least 64 MiB", memory)
			case o.Workers < 0 || o.Workers > 256:
				return cli.Usagef("--workers: %d: must be from 1 to 256, or 0 for one per core", o.Workers)
			}
			if err := o.Bounds.Validate(); err != nil {
				return cli.Usage(err)
			}
			if write != "" && !all {
				return cli.Usagef("--write requires --all")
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
						own = cli.Usagef("--%s cannot be combined with --all, whose searches have their own bounds", f.Name)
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
			return printExploration(cmd.OutOrStdout(), explore.Covered{Result: r}, asJSON, save, diagram)
		},
	}
	flags, b := cmd.Flags(), &o.Bounds
	bounds.IntVar(&b.Voters, "nodes", b.Voters, "number of voters; the first starts as leader")
	bounds.IntVar(&b.Learners, "learners", b.Learners, "number of learners, which --changes can promote")
	bounds.IntVar(&b.Stranded, "stranded", b.Stranded,
		"number of commands that are only in the first leader's log at the start")
	bounds.IntVar(&b.Elections, "elections", b.Elections, "maximum number of election timeouts")
	bounds.IntVar(&b.Requests, "requests", b.Requests, "maximum number of client commands")
	bounds.IntVar(&b.Crashes, "crashes", b.Crashes, "maximum number of crashes, around any write or between steps")
	bounds.IntVar(&b.Changes, "changes", b.Changes,
		"maximum number of membership changes: a voter is removed, demoted or replaced by a learner")
	bounds.IntVar(&b.Reads, "reads", b.Reads, "maximum number of reads, at any node")
	bounds.IntVar(&b.Heartbeats, "heartbeats", b.Heartbeats, "maximum number of heartbeat rounds")
	bounds.IntVar(&b.Duplicates, "duplicates", b.Duplicates, "maximum number of duplicated messages")
	bounds.IntVar(&b.Losses, "losses", b.Losses, "maximum number of message losses reported to the sender; silent losses are always explored")
	bounds.IntVar(&b.Snapshots, "snapshots", b.Snapshots, "maximum number of snapshots, each followed by log truncation")
	bounds.IntVar(&b.Steps, "steps", b.Steps, "maximum length of a schedule; 0 for no limit beyond the other bounds")
	bounds.IntVar(&b.AppendBytes, "append-bytes", b.AppendBytes,
		"maximum bytes per append, with at least one entry; 1 sends commands singly, 0 all at once")
	flags.AddFlagSet(&bounds)
	flags.BoolVar(&all, "all", false, "run a series of searches, each with its own bounds")
	cli.WriteFlag(flags, &write, "with --all: update the generated table in this page")
	flags.IntVar(&o.Workers, "workers", 0, "number of CPUs to use; 0 for all")
	flags.Int64Var(&memory, "memory", 4096, "stop when the states use about this many MiB")
	flags.DurationVar(&budget, "budget", 0, "stop after this time; 0 for no limit")
	flags.BoolVar(&asJSON, "json", false, "print the result as JSON; with --all, one value per search")
	flags.StringVar(&save, "scenario", "", "write the scenario of a violation to this file")
	flags.StringVar(&diagram, "diagram", "", "write the sequence diagram of a violation to this file (.svg or .mmd)")
	return cmd
}

// exploreAll runs the searches of explore.Scopes, stopping at the first violation.
func exploreAll(ctx context.Context, cmd *cobra.Command, o explore.Options, asJSON bool,
	save, diagram, write string) error {
	rows := [][]string{{"search", "bounds", "states", "most steps"}}
	var found []string // verdicts of the searches that failed or did not finish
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
		if told := printExploration(cmd.OutOrStdout(), c, asJSON, save, diagram); ended == nil || c.Failure != nil {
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
	text := docgen.Table(rows) + fmt.Sprintf("\n%s. %s states took %s of CPU time (%s).\n", result,
		format.Count(states), format.Seconds(process.Time()), docgen.CPU())
	line := "Generated by `make explore`."
	return errors.Join(ended, docgen.Write(write, "All schedules at small scope", "explored", line, text))
}

func printExploration(w io.Writer, r explore.Covered, asJSON bool, save, diagram string) error {
	code := cli.ExitCode(0)
	switch {
	case r.Failure != nil:
		code = 1
	case !r.Whole:
		code = 2
	}
	if asJSON {
		if err := rundir.EncodeJSON(w, r); err != nil {
			return err
		}
	} else {
		rate := float64(r.States) / r.Took.Minutes()
		switch {
		case r.Failure != nil:
			fmt.Fprintf(w, "%s: %s\nThe shortest schedule has length %d:\n\n%s\n", r.Failure.Invariant, r.Failure.Text,
				r.Failure.Steps, r.Failure.Scenario)
		case r.Whole:
			fmt.Fprintf(w, "%s, any loss and order: all %s states explored, no violation\n", r.Bounds, format.Count(int(r.States)))
		default:
			fmt.Fprintf(w,
				"%s, any loss and order: %s; no violation in the %s states explored, which cover all schedules up to length %d\n",
				r.Bounds, r.Ended, format.Count(int(r.States)), r.Depth)
		}
		fmt.Fprintf(w, "%s states in %v, %s per minute; depth %d\n", format.Count(int(r.States)),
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

// playFailure saves and draws a violation's scenario as requested. Unless quiet is set, it also confirms the violation
// by replaying the scenario in the simulator.
func playFailure(w io.Writer, f *explore.Failure, quiet bool, save, diagram string) error {
	if save != "" {
		if err := os.WriteFile(save, []byte(f.Scenario), 0o644); err != nil {
			return err
		}
	}
	sc, err := scenario.Parse("violation.txt", f.Scenario)
	if err != nil {
		return fmt.Errorf("the violation cannot be replayed: %w", err)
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
		return errors.New("the scenario does not reproduce the violation on simulated nodes")
	}
	_, err = fmt.Fprintf(w, "Replayed on simulated nodes: %s\n", played.Error)
	return err
}
