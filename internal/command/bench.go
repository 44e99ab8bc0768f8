package command

import (
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/bench"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/docgen"
	"coup/raftlab/commands"
)

// benchFlags holds the flags of `coup bench`.
type benchFlags struct {
	app *app
	bench.Suite
	env           string
	checkers, run bool
}

func (a *app) newBench() *cobra.Command {
	f := benchFlags{app: a, Testbed: &a.Testbed,
		Nodes: 5, Clients: 32, Duration: 20 * time.Second, ValueSize: 256, Timeout: 5 * time.Second}
	cmd := &cobra.Command{
		Use:    "bench",
		Hidden: true, // for coup's maintainers
		Short:  "Measure throughput without faults",
		Long: `Measure a cluster without faults. Clients in a closed loop write distinct keys and then read them
linearizably. Every write is synced to disk on a majority. These flags measure other things:

  --env sim    the simulator: runs per minute on all cores, and the share of time in each check
  --checkers   coup check, on histories of up to --operations operations
  --disks      the overhead of coup's power-loss file system, on one node of each named system
  --run        coup itself: operations recorded and checked per second, with an in-process node`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			t, measure := a.terminal(os.Stdout), f.Cluster
			switch {
			case f.run:
				measure = f.Itself
			case f.checkers:
				measure = f.Histories
			case f.env == testbed.Simulator:
				measure = f.simulator
			default:
				if err := f.enter(cmd.Context()); err != nil {
					return err
				}
				if len(f.Disks) > 0 {
					measure = f.CompareDisks
				}
			}
			ctx, _, release := terminal.Interrupts(cmd.Context(), t)
			defer release()
			all, err := measure(ctx, t)
			if err != nil {
				return err
			}
			return f.printResults(t, all)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.env, "env", "auto",
		"where the nodes run: "+testbed.Names(testbed.Real)+", or auto for the one that can test the most; or "+testbed.Simulator+" to measure the simulator")
	flags.IntVar(&f.Nodes, "nodes", f.Nodes, "number of nodes")
	flags.IntVar(&f.Clients, "clients", f.Clients, "number of clients, each with one operation in flight")
	flags.DurationVar(&f.Duration, "duration", f.Duration, "length of the write phase and of the read phase")
	flags.IntVar(&f.ValueSize, "value-size", f.ValueSize, "size of each value in bytes")
	flags.StringVar(&f.Binary, "binary", "", "path of the raftnode binary (default: next to coup)")
	flags.BoolVar(&f.checkers, "checkers", false, "measure how long histories take to check")
	flags.BoolVar(&f.run, "run", false, "measure how many operations per second a run records and checks")
	flags.StringSliceVar(&f.Disks, "disks", nil, "measure the power-loss file system under these systems; requires --env netns")
	flags.IntVar(&f.Operations, "operations", 1_000_000,
		"length of the longest history for --checkers; 10000000 takes 3 GB of disk")
	cli.WriteFlag(flags, &f.Page, "update the generated table in this page")
	return cmd
}

// check validates the flags.
func (f *benchFlags) check(cmd *cobra.Command) error {
	for _, v := range []struct {
		flag  string
		right bool
		want  string
	}{
		{"nodes", f.Nodes >= 1 && f.Nodes <= 25, "from 1 to 25"},
		{"clients", f.Clients >= 1 && f.Clients <= 10_000, "from 1 to 10000"},
		{"duration", f.Duration >= time.Second && f.Duration <= time.Hour, "from 1s to 1h"},
		{"value-size", f.ValueSize >= 0 && f.ValueSize <= 1<<19, "from 0 to 524288"},
	} {
		if !v.right {
			return cli.Usagef("--%s: must be %s", v.flag, v.want)
		}
	}
	for _, flag := range []string{"nodes", "clients", "value-size", "binary"} {
		if f.env == testbed.Simulator && !f.run && !f.checkers && cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s applies only to real nodes: the simulator benchmark has fixed settings", flag)
		}
	}
	return nil
}

// printResults prints the results and a description of the machine. With --write it also updates the page.
func (f *benchFlags) printResults(t *terminal.Terminal, all []bench.Table) error {
	machine, err := docgen.Machine(os.TempDir())
	if err != nil {
		return err
	}
	for _, one := range all {
		t.Printf("\n%s", t.Table(one.Rows))
		if f.Page == "" {
			continue
		}
		if err := one.Write(f.Page, machine); err != nil {
			return err
		}
	}
	t.Printf("\n  %s\n", machine)
	return nil
}

// enter builds the nodes' programs and then enters the environment, in which they could not be built.
func (f *benchFlags) enter(ctx context.Context) (err error) {
	if f.Environment, err = f.app.ChooseEnvironment(ctx, f.env); err != nil {
		return err
	}
	if err := f.Environment.RequireRealNodes("bench"); err != nil {
		return err
	}
	if err := f.Build(ctx); err != nil {
		return err
	}
	return enter(f.Environment)
}

// simulator measures raftnode's simulator.
func (f *benchFlags) simulator(ctx context.Context, t *terminal.Terminal) ([]bench.Table, error) {
	text, rows, err := commands.BenchSimulator(ctx, t, f.Duration)
	return []bench.Table{bench.SimulatorTable(text, rows)}, err
}
