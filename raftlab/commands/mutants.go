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

	"coup/checker"
	"coup/internal/cli"
	"coup/internal/plaintext"
	"coup/internal/terminal"
	"coup/raftlab/hunt"
	"coup/raftlab/mutants"
)

func (h Host) newMutants() *cobra.Command {
	var c hunt.Campaign
	var seed string
	cmd := &cobra.Command{
		Use:    "mutants [NAME...]",
		Hidden: true, // of the workshop
		Short:  "Build nodes with seeded bugs, and see that each is caught",
		Long: `Build a node for each patch in the folder of mutants, and do runs with it until one proves a violation, or
until the budget is used up. The runs are the same for every mutant; docs/node/mutants.md says which. A run in which a
cluster makes no progress counts where the mutant breaks a promise of liveness. What caught a mutant is then done with
the node as it is, which must not be flagged. It is to be started in the module's folder, and needs the go command.

With --explore, all schedules of small clusters are gone through with each bug of the Raft core; see coup explore.

With --replay, the schedule of a run that fails in the simulator is done again on real nodes, and the other way round.

In the simulator (--env sim) it is this program that is built with each bug in it, and that sweeps
over seeds until the bug is caught: once by whatever catches it first, once by what clients see
alone, and once by what a healthy cluster owes. It also plays all scenarios, of which at least one must
fail, unless the patch says why none can. Mutants that break no rule must not be flagged, by any.

Exit codes: 0 all caught and nothing flagged without cause, 1 a mutant survived, 255 the node as it
is did not pass.`,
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
				return cli.Usagef("--explore runs no cluster: it goes with no --env, --shrink, --play, --proofs or --replay")
			case (c.Shrink || c.Play || c.Proofs) && !simulates:
				return cli.Usagef("--shrink, --play and --proofs are for --env sim")
			case c.Proofs && (c.Shrink || c.Play || c.Quick):
				return cli.Usagef("--proofs does nothing else: leave out --shrink, --play and --quick")
			case c.Replay && simulates:
				return cli.Usagef("--replay is for --env netns or docker: it goes from the simulator to there, and back")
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
				return cli.ExitCode(checker.Violation.ExitCode())
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&c.Environment, "env", "auto", "where the nodes run: "+h.Environments+
		", or auto for the first that works")
	flags.StringVar(&seed, "seed", "", "seed of the first run; drawn when not given")
	flags.StringVar(&c.Dir, "dir", "raftlab/mutants", "folder of the patches")
	flags.StringVar(&c.Results, "results", "", "folder that keeps the runs; none are kept when not given")
	flags.BoolVar(&c.Quick, "quick", false, "in sim: until any check catches a mutant, and no more")
	flags.IntVar(&c.Jobs, "jobs", runtime.GOMAXPROCS(0),
		"runs of a mutant at a time; with --replay and in sim mutants at a time")
	flags.DurationVar(&c.Budget, "budget", 0,
		"how long a mutant is looked for (default: 3m; in sim, by each check, the mutant's own budget)")
	flags.IntVar(&c.BenignSeeds, "benign-seeds", 300,
		"how many runs must not flag a benign mutant, nor in sim the program as it is; on real nodes by default one for each variant")
	flags.BoolVar(&c.Explore, "explore", false, "go through all schedules of small clusters instead of doing runs")
	flags.BoolVar(&c.Replay, "replay", false,
		"on real nodes: replay there what the simulator found, and there what was found here")
	flags.BoolVar(&c.Shrink, "shrink", false,
		"in sim: cut a run that each mutant fails down to a scenario in the folder mutants of --scenarios, where none is there, and play it")
	flags.BoolVar(&c.Overwrite, "overwrite", false, "with --shrink: make scenarios anew that are there already")
	flags.BoolVar(&c.Play, "play", false,
		"in sim: play these scenarios, each of which must fail with its mutant and pass without it, and nothing else")
	flags.BoolVar(&c.Proofs, "proofs", false,
		"in sim: let clients alone look for each bug, and count the operations that prove what they saw")
	flags.StringVar(&c.Scenarios, "scenarios", "raftlab/scenario/testdata",
		"in sim: folder of scenarios, of which at least one must fail with each bug")
	cli.WriteFlag(flags, &c.Write,
		"page to write the tables into, between their markers; in sim with --quick only that of the scenarios")
	return cmd
}

// settle chooses what the flags leave open on real nodes.
func (h Host) settle(c *hunt.Campaign, cmd *cobra.Command) error {
	for _, flag := range []string{"quick", "scenarios"} {
		if cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s is for --env sim", flag)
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
	// None is offered outside of the module's folder.
	files, _ := fs.Glob(os.DirFS(cmd.Flags().Lookup("dir").Value.String()), "*.patch")
	for _, file := range files {
		names = append(names, strings.TrimSuffix(file, ".patch"))
	}
	return names
}
