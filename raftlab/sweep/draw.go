package sweep

import (
	"hash/fnv"
	"math/rand/v2"
	"time"

	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
)

// A Run is the configuration of one run in a sweep, derived from its seed.
type Run struct {
	Options runner.Options
	Faults  []nemesis.Fault
}

// warmUp is the time from the start of a run to its first fault.
const warmUp = time.Second

// mostFaults is the maximum number of fault types in a run. With more, no type would be injected often enough to expose
// bugs that need several faults of the same type.
const mostFaults = 7

// Draw returns the run for a seed. Runs vary in cluster size, faults, background faults, load and fault frequency. No
// run enables everything, because a fault that is always present hides the bugs that appear only without it.
//
// Unless o.Free is set, one seed in four takes its settings from the guide; see guideText.
func (o Options) Draw(seed uint64) Run {
	if o.Free {
		return o.Like(seed, 0)
	}
	return o.Like(seed, guided(seed))
}

// Like returns the run for seed, using the settings of the seed like. If like is 0, the run uses its own settings.
func (o Options) Like(seed, like uint64) Run {
	r := runner.Defaults()
	r.Name, r.Environment, r.Seed, r.WarmUp = "sweep", "sim", seed, warmUp
	r.Store, r.Workload = o.Store, o.Workload
	random := stream(seed)
	o.set(&r, random)
	if r.Like = like; like != 0 {
		o.set(&r, stream(like))
	}
	world := sim.DryRun(r.Nodes)
	var faults []nemesis.Fault
	drawn := 0
	for _, i := range random.Perm(len(o.Faults)) {
		if drawn == mostFaults || o.Faults[i].Check(world) != nil {
			continue
		}
		if drawn++; random.IntN(2) == 0 || len(faults) == 0 {
			faults = append(faults, o.Faults[i])
		}
	}
	// Drop faults until the run is long enough to inject each one.
	for len(faults) > 0 && r.Validate(inOrder(faults)) != nil {
		faults = faults[:len(faults)-1]
	}
	faults = inOrder(faults)
	r.Faults = []string{}
	for _, f := range faults {
		r.Faults = append(r.Faults, catalogue.Spell(f))
	}
	r.Overlap = overlaps(random, r, faults)
	run := Run{Options: r, Faults: faults}
	run.Options.Repeat = run.Command()
	return run
}

// stream returns the random source that determines the run for a seed.
func stream(seed uint64) *rand.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte("sweep"))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// set chooses all of a run's settings at random, except for its faults.
func (o Options) set(r *runner.Options, random *rand.Rand) {
	r.Nodes = o.MinNodes + random.IntN(o.MaxNodes-o.MinNodes+1)
	r.Rate = pick(random, 40, 50, 50, 80.0)
	r.Keys = pick(random, 1, 2, 4, 8)
	r.Concurrency = pick(random, 4, 8, 16)
	r.OpTimeout = pick(random, 100*time.Millisecond, 500*time.Millisecond, 500*time.Millisecond,
		1500*time.Millisecond, sim.Patient)
	r.Interval = pick(random, 1500*time.Millisecond, 1500*time.Millisecond, 2*time.Second, 4*time.Second)
	r.Duration = max(warmUp+2*r.Interval, (time.Duration(float64(o.Ops)/r.Rate*1e3) * time.Millisecond).
		Round(100*time.Millisecond))
	r.Trouble = []string{}
	for _, trouble := range o.Troubles {
		if random.IntN(8) > 0 {
			r.Trouble = append(r.Trouble, trouble)
		}
	}
}

// overlaps decides whether a run's faults overlap. They do in half of the runs that have faults of two classes and are
// long enough. This choice is made last, so that it does not affect the others.
func overlaps(random *rand.Rand, o runner.Options, faults []nemesis.Fault) bool {
	o.Overlap = random.IntN(2) == 0 && len(faults) > 0
	return o.Overlap && o.Validate(faults) == nil
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// inOrder returns the faults in the order that catalogue.Parse uses.
func inOrder(faults []nemesis.Fault) []nemesis.Fault {
	var ordered []nemesis.Fault
	for _, known := range catalogue.All() {
		for _, f := range faults {
			if f.Name == known.Name {
				ordered = append(ordered, f)
			}
		}
	}
	return ordered
}

// Command returns the command line that reproduces this run by itself and saves its results in a run directory.
func (r Run) Command() string {
	return r.Options.Description(nil).With("warm-up", r.Options.WarmUp).With("overtime", "0s").Line("coup run")
}
