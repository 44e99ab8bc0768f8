package commands

import (
	"cmp"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/spec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
	"coup/workload"
)

// SweepFlags are the flags that decide which run each seed stands for. "coup sweep" and "coup shrink" share them.
type SweepFlags struct {
	Options   sweep.Options
	Nodes     string // a number or a range, such as "3-7"
	Faults    cli.FaultFlags
	FaultList string // the selection in the syntax of --faults; set by Parse
	First     string
	Only      string
}

// today is the value of --first that gives all machines the same first seed, and a new one each day.
const today = "today"

// sweepGarbage is the soft memory limit, in bytes, near which garbage collection becomes more frequent.
const sweepGarbage = 2 << 30

// ParseCounts parses and validates the flags that apply in every environment, such as the cluster size and the seeds.
func (f *SweepFlags) ParseCounts() error {
	if err := raftnode.CheckWorkload(f.Options.Workload); err != nil {
		return cli.Usage(err)
	}
	return f.ParseCountsFor(3)
}

// ParseCountsFor is ParseCounts for any system whose clusters have at least minNodes nodes.
func (f *SweepFlags) ParseCountsFor(minNodes int) (err error) {
	o := &f.Options
	if f.First == today {
		f.First = time.Now().UTC().Format("20060102") + "000000000"
	}
	if o.First, err = cli.ParseSeed(f.First); err != nil {
		if f.First == "" {
			return err
		}
		return cli.Usagef("--first: %q is not a number from 0 to 2^64-1", f.First)
	}
	low, high, isRange := strings.Cut(f.Nodes, "-")
	if !isRange {
		high = low
	}
	var failed [2]error
	o.MinNodes, failed[0] = strconv.Atoi(low)
	o.MaxNodes, failed[1] = strconv.Atoi(high)
	switch {
	case failed[0] != nil || failed[1] != nil || o.MinNodes < minNodes || o.MaxNodes > 25 || o.MinNodes > o.MaxNodes:
		return cli.Usagef("--nodes: %q: must be a number from %d to 25, or a range such as 3-7", f.Nodes, minNodes)
	case o.Seeds < 0:
		return cli.Usagef("--seeds: %d: must not be negative", o.Seeds)
	case o.Budget < 0:
		return cli.Usagef("--budget: %v: must not be negative", o.Budget)
	case o.Seeds == 0 && o.Budget == 0:
		return cli.Usagef("--seeds 0 requires --budget, or the sweep would never end")
	case o.Ops < 100 || o.Ops > 1_000_000:
		return cli.Usagef("--ops: %d: must be from 100 to 1000000", o.Ops)
	case o.Workers < 0 || o.Workers > 1000:
		return cli.Usagef("--workers: %d: must be from 1 to 1000, or 0 for one per core", o.Workers)
	}
	return nil
}

// Parse parses and validates all flags of a sweep in the simulator. It reports whether the sweep has every fault and
// the default settings, and must therefore reach every required event.
func (f *SweepFlags) Parse() (everything bool, err error) {
	o := &f.Options
	if err := f.ParseCounts(); err != nil {
		return false, err
	}
	chosen, err := f.Faults.Choose()
	if err != nil {
		return false, err
	}
	f.FaultList, o.Troubles = chosen.List, chosen.Background()
	// A fault requested by name must be possible in every run, even with the smallest cluster.
	if _, _, err := chosen.On(sim.DryRun(o.MinNodes)); err != nil {
		return false, err
	}
	if o.Faults, _, err = chosen.On(sim.DryRun(o.MaxNodes)); err != nil {
		return false, err
	}
	if err := CheckStore(o.Store); err != nil {
		return false, cli.Usage(err)
	}
	if o.Only = sweep.Check(f.Only); f.Only != "" && !slices.Contains(sweep.Checks(), o.Only) {
		return false, cli.Usagef("--only: %q: must be invariants, linearizability or liveness", f.Only)
	}
	possible := slices.DeleteFunc(catalogue.All(),
		func(f nemesis.Fault) bool { return f.Check(sim.DryRun(o.MaxNodes)) != nil })
	return hasDefaultRuns(*o) && len(o.Faults) == len(possible) && len(o.Troubles) == len(sim.Troubles()), nil
}

// hasDefaultRuns reports whether the runs of o reach events as often as those of a default sweep. With other settings,
// some events are rare or impossible: other workloads list no keys, and small clusters have no room for some faults.
func hasDefaultRuns(o sweep.Options) bool {
	return cmp.Or(o.Workload, workload.Default) == workload.Default &&
		cmp.Or(o.Store, sim.StoreMemory) == sim.StoreMemory &&
		o.MinNodes == 3 && o.MaxNodes == 7 && o.Ops == sweep.DefaultOps
}

// Describe returns a one-line description of the sweep.
func (f *SweepFlags) Describe() string {
	o := f.Options
	many := format.Of(o.Seeds, "seed")
	switch {
	case o.Seeds == 0:
		many = fmt.Sprintf("seeds for %v", o.Budget)
	case o.Budget > 0:
		many += fmt.Sprintf(", for up to %v", o.Budget)
	}
	if o.Workload != "" {
		many += ", " + o.Workload
	}
	return fmt.Sprintf("%s, %s nodes, %s operations per run, faults: %s", many, f.Nodes, format.Count(o.Ops), f.FaultList)
}

// RepeatCommand returns the command that reproduces the run of a seed.
func (f *SweepFlags) RepeatCommand(seed uint64) string {
	return repeatCommand(f.schedule().With("only", f.Only).WithoutDefaults(nil), seed)
}

// schedule returns the settings that decide which run a seed stands for.
func (f *SweepFlags) schedule() spec.Spec {
	s := spec.New().With("nodes", f.Nodes).With("faults", f.FaultList).With("ops", f.Options.Ops)
	return s.With("workload", f.Options.Workload).With("store", f.Options.Store)
}

func repeatCommand(settings spec.Spec, seed uint64) string {
	return settings.Line(spec.New().With("first", seed).With("seeds", 1).Line("coup sweep"))
}

// tuneGC makes garbage collection less frequent, unless GOGC is set. Simulations are small and short-lived.
func tuneGC() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(800)
		debug.SetMemoryLimit(sweepGarbage)
	}
}

// CheckStore validates the value of --store.
func CheckStore(name string) error {
	if name != "" && name != sim.StoreMemory && name != sim.StorePebble {
		return fmt.Errorf("--store: %q: must be %s or %s", name, sim.StoreMemory, sim.StorePebble)
	}
	return nil
}

// ShrinkCommand returns the command that minimizes the run of a seed.
func (f *SweepFlags) ShrinkCommand(seed uint64) string {
	defaults := spec.New().With("nodes", "3-7").With("faults", "all").With("ops", sweep.DefaultOps)
	return shrinkCommand(f.schedule().WithoutDefaults(defaults.Key()), seed)
}

func shrinkCommand(settings spec.Spec, seed uint64) string {
	return settings.Line(spec.New().With("seed", seed).Line("coup shrink"))
}
