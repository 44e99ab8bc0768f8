package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"coup/checker/cost"
	"coup/cluster"
	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/present/terminal"
	"coup/internal/testing/bench"
	"coup/internal/tools/docgen"
	"coup/raftlab/commands"
	"coup/systems/raftnode"
)

// benchFlags holds the flags of `coup bench`.
type benchFlags struct {
	app *app
	bench.Options
	env, write    string
	checkers, run bool
	operations    int
	disks         []string    // systems to measure with and without the power-loss file system
	environment   environment // where real nodes run
}

func (a *app) newBench() *cobra.Command {
	f := benchFlags{app: a, Options: bench.Options{Nodes: 5, Clients: 32, Duration: 20 * time.Second,
		ValueSize: 256, Timeout: 5 * time.Second}}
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
			t, measure := a.terminal(os.Stdout), f.cluster
			switch {
			case f.run:
				measure = f.itself
			case f.checkers:
				measure = f.histories
			case f.env == simulated:
				measure = f.simulator
			default:
				if err := f.enter(cmd.Context()); err != nil {
					return err
				}
				if len(f.disks) > 0 {
					measure = f.compareDisks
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
		"where the nodes run: "+named(realOf)+", or auto for the one that can test the most; or "+simulated+" to measure the simulator")
	flags.IntVar(&f.Nodes, "nodes", f.Nodes, "number of nodes")
	flags.IntVar(&f.Clients, "clients", f.Clients, "number of clients, each with one operation in flight")
	flags.DurationVar(&f.Duration, "duration", f.Duration, "length of the write phase and of the read phase")
	flags.IntVar(&f.ValueSize, "value-size", f.ValueSize, "size of each value in bytes")
	flags.StringVar(&f.Binary, "binary", "", "path of the raftnode binary (default: next to coup)")
	flags.BoolVar(&f.checkers, "checkers", false, "measure how long histories take to check")
	flags.BoolVar(&f.run, "run", false, "measure how many operations per second a run records and checks")
	flags.StringSliceVar(&f.disks, "disks", nil, "measure the power-loss file system under these systems; requires --env netns")
	flags.IntVar(&f.operations, "operations", 1_000_000,
		"length of the longest history for --checkers; 10000000 takes 3 GB of disk")
	cli.WriteFlag(flags, &f.write, "update the generated table in this page")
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
		if f.env == simulated && !f.run && !f.checkers && cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s applies only to real nodes: the simulator benchmark has fixed settings", flag)
		}
	}
	return nil
}

// A benchmark is a table of results, and the generated section of a documentation page that it belongs in.
type benchmark struct {
	page, name, by string // page title, section name, and the make target that measures it
	text           string // introduces the table
	rows           [][]string
	below          string // follows the table in the page
}

// printResults prints the results and a description of the machine. With --write it also updates the page.
func (f *benchFlags) printResults(t *terminal.Terminal, all []benchmark) error {
	machine, err := docgen.Machine(os.TempDir())
	if err != nil {
		return err
	}
	for _, one := range all {
		t.Printf("\n%s", t.Table(one.rows))
		if f.write == "" {
			continue
		}
		err := docgen.Write(f.write, one.page, one.name,
			fmt.Sprintf("Generated by `make %s`.", one.by),
			fmt.Sprintf("%s\n%s.\n\n%s%s", one.text, machine, docgen.Table(one.rows), one.below))
		if err != nil {
			return err
		}
	}
	t.Printf("\n  %s\n", machine)
	return nil
}

// enter builds the nodes' programs and then enters the environment, in which they could not be built.
func (f *benchFlags) enter(ctx context.Context) (err error) {
	if f.environment, err = f.app.chooseEnvironment(ctx, f.env); err != nil {
		return err
	}
	if err := f.environment.real("bench"); err != nil {
		return err
	}
	f.System = raftnode.System{}
	own, ok := f.environment.dryRun(ctx, 1, f.System).(cluster.Disks)
	if len(f.disks) > 0 && (!ok || own.Fsync() == "") {
		return cli.Usagef("--disks: %s cannot simulate power loss here: use --env netns on Linux with /dev/fuse", f.environment.name)
	}
	for _, name := range f.disks {
		if _, _, err := f.unpacked(ctx, name); err != nil {
			return cli.Usagef("--disks: %w", err)
		}
	}
	if len(f.disks) == 0 {
		if f.Binary, err = f.app.prepareProgram(ctx, f.System, f.Binary); err != nil {
			return cli.Usage(err)
		}
	}
	return f.environment.enter()
}

// cluster measures the throughput and latency of real nodes.
func (f *benchFlags) cluster(ctx context.Context, t *terminal.Terminal) (_ []benchmark, err error) {
	if f.Dir, err = os.MkdirTemp("", "coup-bench-"); err != nil {
		return nil, err
	}
	t.Printf("%s  %s on %s\n", t.Paint(terminal.Bold, "coup bench"), format.Of(f.Nodes, "node"), f.environment.name)
	measured, err := bench.MeasureCluster(ctx, f.Options, f.environment.start, t)
	if err != nil {
		return nil, fmt.Errorf("%w; logs are in %s", err, f.Dir)
	}
	rows := [][]string{{"operation", "ok", "failed", "ops/s", "p50", "p99"}}
	for _, m := range measured {
		rows = append(rows, []string{m.Operation, format.Count(m.OK), format.Count(m.Failed),
			format.Count(int(m.PerSecond)), format.Latency(m.P50), format.Latency(m.P99)})
	}
	text := fmt.Sprintf(
		"%d nodes (%s), %d clients in a closed loop for %v per phase, values of %d bytes. Every write is\nsynced to disk on a majority.",
		f.Nodes, f.environment.name, f.Clients, f.Duration, f.ValueSize)
	return []benchmark{{"Performance", "bench", "bench", text, rows, ""}}, os.RemoveAll(f.Dir)
}

// itself measures how fast coup records and checks operations, using an in-process system that takes almost no time.
func (f *benchFlags) itself(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	t.Printf("%s  the register workload against an in-process node\n", t.Paint(terminal.Bold, "coup bench"))
	cost, err := bench.MeasureOverhead(ctx, f.Duration, f.Clients, t)
	if err != nil {
		return nil, err
	}
	ops := float64(cost.Ops)
	return []benchmark{{"Checking histories", "run", "bench-checkers",
		fmt.Sprintf("%d clients and a single node, all in the coup process.", f.Clients), [][]string{
			{"", "figure"},
			{"operations per second, recorded and checked live", format.Count(int(ops / cost.Took.Seconds()))},
			{"CPU time per operation, before the final check", format.Latency(time.Duration(float64(cost.Processor) / ops))},
			{"operations", format.Count(cost.Ops)},
			{"final check and report", format.Seconds(cost.Checked)},
		}, ""}}, nil
}

// simulator measures raftnode's simulator.
func (f *benchFlags) simulator(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	text, rows, err := commands.BenchSimulator(ctx, t, f.Duration)
	return []benchmark{{"Performance", "simulator", "bench", text, rows, ""}}, err
}

// histories measures `coup check` on recorded histories, and compares it with Porcupine.
func (f *benchFlags) histories(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	t.Printf("%s  the register checker\n\n", t.Paint(terminal.Bold, "coup bench"))
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "coup-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var rows []cost.Row
	for _, r := range cost.Recordings {
		if r.Ops > f.operations {
			continue
		}
		row, err := cost.Measure(ctx, self, dir, r)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
		t.Printf("  %s operations by %d clients: %s\n", format.Count(r.Ops), r.Clients, format.Seconds(row.Own.Took))
	}
	registers, transactions := cost.Tables(rows)
	const chart = "images/checking-cost.svg"
	if f.write != "" {
		if err := os.WriteFile(filepath.Join(filepath.Dir(f.write), filepath.FromSlash(chart)),
			[]byte(cost.Chart(rows)), 0o644); err != nil {
			return nil, err
		}
	}
	return []benchmark{
		{"Checking histories", "checkers", "bench-checkers",
			"Times include reading the file. The ratio is Porcupine's CPU time divided by that of `coup check`.",
			registers, "\n![CPU time by history length](" + chart + ")\n"},
		{"Checking histories", "transactions", "bench-checkers",
			"Transactions of 4 operations on lists of up to 100 elements. Times include reading the file.",
			transactions, ""},
	}, nil
}
