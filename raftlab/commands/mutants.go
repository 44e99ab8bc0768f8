package commands

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/plaintext"
	"coup/raftlab/hunt"
	"coup/raftlab/mutants"
)

func (h Host) newMutants() *cobra.Command {
	var c hunt.Campaign
	var seed string
	cmd := &cobra.Command{
		Use:    "mutants [NAME...]",
		Hidden: true, // for coup's developers only
		Short:  "Check that coup detects each bug injected into raftnode",
		Long: `Build a node for each patch in the mutants directory, and test it until a run finds a violation or
the budget is spent. Every mutant gets the same runs, listed in docs/node/mutants.md. A run without
progress counts as a detection if the mutant breaks liveness. The detecting run is then repeated on
the unmodified node, which must pass. Run this command from the module root; it needs the go command.

--explore model-checks small clusters with each bug of the Raft core (see coup explore). --replay
replays a failing schedule from the simulator on real nodes, and the reverse.

With --env sim, coup itself is built with each bug and sweeps seeds until the bug is detected: once
with all checks, once with the client history alone, and once with the liveness checks alone. It
also plays all scenarios, at least one of which must fail unless the patch explains why none can.
No check may flag a benign mutant.

Exit codes: 0 all bugs were detected with no false alarm, 1 a mutant survived, 255 the unmodified
node did not pass.`,
		RunE: func(cmd *cobra.Command, names []string) error {
			var err error
			if c.Seed, err = cli.ParseSeed(seed); err != nil {
				return err
			}
			if c.Mutants, err = ChooseMutants(c.Dir, names); err != nil {
				return cli.Usage(err)
			}
			simulates := c.Environment == simulated
			switch {
			case c.Explore && (cmd.Flags().Changed("env") || c.Shrink || c.Play || c.Proofs || c.Replay):
				return cli.Usagef("--explore runs no cluster, so it cannot be combined with --env, --shrink, --play, --proofs or --replay")
			case (c.Shrink || c.Play || c.Proofs) && !simulates:
				return cli.Usagef("--shrink, --play and --proofs require --env sim")
			case c.Proofs && (c.Shrink || c.Play || c.Quick):
				return cli.Usagef("--proofs cannot be combined with --shrink, --play or --quick")
			case c.Replay && simulates:
				return cli.Usagef("--replay requires --env netns or docker, because it replays between the simulator and real nodes")
			}
			if !simulates && !c.Explore {
				if err := h.settle(&c, cmd); err != nil {
					return err
				}
			}
			if err := c.Check(!simulates && !c.Explore); err != nil {
				return cli.Usage(err)
			}
			t := h.terminal(os.Stdout)
			c.Out, c.Called = t, string(h.Program)
			t.Printf("%s  seed %d\n\n", t.Paint(terminal.Bold, "coup mutants"), c.Seed)
			ctx, _, release := terminal.Interrupts(cmd.Context(), t)
			defer release()
			err = c.Run(ctx)
			if errors.Is(err, hunt.ErrSurvived) {
				return cli.ExitCode(record.Violation.ExitCode())
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&c.Environment, "env", "auto", "where the nodes run: "+h.Environments+
		", or auto for the one that can test the most")
	flags.StringVar(&seed, "seed", "", "seed of the first run (default: random)")
	flags.StringVar(&c.Dir, "dir", "raftlab/mutants", "directory that holds the patches")
	flags.StringVar(&c.Results, "results", "", "keep the runs in this directory (default: keep none)")
	flags.BoolVar(&c.Quick, "quick", false, "in sim: stop as soon as any check detects a mutant")
	flags.IntVar(&c.Jobs, "jobs", runtime.GOMAXPROCS(0),
		"parallel runs per mutant; with --replay and in sim, parallel mutants")
	flags.DurationVar(&c.Budget, "budget", 0,
		"time limit per mutant (default: 3m; in sim, the mutant's own budget for each check)")
	flags.IntVar(&c.BenignSeeds, "benign-seeds", 300,
		"number of runs that must pass for a benign mutant and, in sim, the unmodified node; on real nodes the default is one per variant")
	flags.BoolVar(&c.Explore, "explore", false, "model-check small clusters instead of running tests")
	flags.BoolVar(&c.Replay, "replay", false,
		"on real nodes: replay the simulator's failures here, and these failures in the simulator")
	flags.BoolVar(&c.Shrink, "shrink", false,
		"in sim: minimize a failing run into a scenario under --scenarios for each mutant that has none, and play it")
	flags.BoolVar(&c.Overwrite, "overwrite", false, "with --shrink: regenerate scenarios that already exist")
	flags.BoolVar(&c.Play, "play", false,
		"in sim: only play those scenarios, each of which must fail with its mutant and pass without it")
	flags.BoolVar(&c.Proofs, "proofs", false,
		"in sim: detect each bug from the client history alone, and count the operations in its proof")
	flags.StringVar(&c.Scenarios, "scenarios", "raftlab/scenario/testdata",
		"in sim: directory of scenarios, at least one of which must fail for each bug")
	cli.WriteFlag(flags, &c.Write,
		"update the generated tables in this page; in sim with --quick, only the table of scenarios")
	return cmd
}

// settle validates the flags for a campaign on real nodes and fills in their defaults.
func (h Host) settle(c *hunt.Campaign, cmd *cobra.Command) error {
	for _, flag := range []string{"quick", "scenarios"} {
		if cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s requires --env sim", flag)
		}
	}
	name, err := h.RealEnvironment(cmd.Context(), c.Environment, "a campaign with --env "+c.Environment)
	if err != nil {
		return err
	}
	c.Environment = name
	if !cmd.Flags().Changed("budget") {
		c.Budget = hunt.RealBudget
	}
	if !cmd.Flags().Changed("benign-seeds") {
		c.BenignSeeds = len(hunt.Profile)
	}
	return nil
}

// ChooseMutants loads the named mutants from dir, or all of them if names is empty.
func ChooseMutants(dir string, names []string) ([]mutants.Mutant, error) {
	all, err := mutants.Load(dir)
	if err != nil || len(names) == 0 {
		return all, err
	}
	var chosen []mutants.Mutant
	for _, name := range names {
		i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == name })
		if i < 0 {
			var known []string
			for _, m := range all {
				known = append(known, m.Name)
			}
			return nil, fmt.Errorf("there is no mutant %q in %s%s", name, dir, plaintext.DidYouMean(name, known))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// MutantNames returns the mutants in the directory that --dir names, for shell completion.
func MutantNames(cmd *cobra.Command) (names []string) {
	// Outside the module's root directory, this finds nothing.
	files, _ := fs.Glob(os.DirFS(cmd.Flags().Lookup("dir").Value.String()), "*.patch")
	for _, file := range files {
		names = append(names, strings.TrimSuffix(file, ".patch"))
	}
	return names
}
