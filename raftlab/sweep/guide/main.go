// Command guide regenerates the guide, the list of seeds from which a sweep takes some of its settings, and measures
// its benefit. It performs many runs, finds the settings that lead to rarely reached states, retries those settings
// with other seeds, and keeps the best.
//
// Run it from the module's root directory. It takes several minutes.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/process"
	"coup/nemesis"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
)

const (
	sample     = 1000 // number of runs used to find the rare states
	rareBelow  = 10   // a state is rare if at most this many of them reach it
	candidates = 160
	tries      = 4  // runs per candidate
	kept       = 64 // length of the guide
	measured   = 60 * time.Second
)

// tried summarizes the runs that used one seed's settings.
type tried struct {
	like   uint64
	states map[int]float64 // fraction of the runs that reached each state
	events int             // events per run: a machine-independent cost
}

func main() {
	debug.SetGCPercent(800)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := write(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "guide:", err)
		os.Exit(1)
	}
}

func options() sweep.Options {
	return sweep.Options{MinNodes: 3, MaxNodes: 7, Faults: nemesis.All(), Troubles: sim.Troubles(),
		Ops: sweep.DefaultOps, Workers: 1, KeepGoing: true}
}

// run performs the run for one seed.
func run(ctx context.Context, seed uint64, shape func(uint64) sweep.Run) (sweep.Result, error) {
	o := options()
	o.First, o.Seeds, o.Free, o.Shape = seed, 1, true, shape
	r := sweep.Sweep(ctx, o, nil)
	if r.Failed > 0 {
		return r, fmt.Errorf("seed %d fails: %+v", seed, r.Failures)
	}
	return r, ctx.Err()
}

func write(ctx context.Context) error {
	reached := map[int]int{} // by state: the number of runs that reached it
	var all []tried
	for seed := uint64(1); seed <= sample; seed++ {
		r, err := run(ctx, seed, nil)
		if err != nil {
			return err
		}
		one := tried{seed, map[int]float64{}, r.Reached.Events}
		for s := range r.Seen().All() {
			one.states[s] = 1
			reached[s]++
		}
		all = append(all, one)
	}
	// Rarer states are worth more. The added constant discounts a state that only one run reached, which may be luck.
	worth := func(s int) float64 {
		if reached[s] > rareBelow {
			return 0
		}
		return 1 / float64(2+reached[s])
	}
	missing := map[int]float64{} // by state: probability that no chosen run reaches it
	gain := func(t tried) (sum float64) {
		for s, share := range t.states {
			left, known := missing[s]
			if !known {
				left = 1
			}
			sum += worth(s) * share * left
		}
		return sum / float64(t.events)
	}
	best := func(a, b tried) int { return cmp.Or(cmp.Compare(gain(b), gain(a)), cmp.Compare(a.like, b.like)) }
	slices.SortFunc(all, best)
	all = all[:candidates]
	for i := range all {
		t := tried{all[i].like, map[int]float64{}, 0}
		for j := range uint64(tries) {
			r, err := run(ctx, 1_000_000+tries*t.like+j, func(seed uint64) sweep.Run { return options().Like(seed, t.like) })
			if err != nil {
				return err
			}
			t.events += r.Reached.Events / tries
			for s := range r.Seen().All() {
				t.states[s] += 1. / tries
			}
		}
		all[i] = t
	}
	var chosen []uint64
	for range kept {
		next := slices.MinFunc(all, best)
		chosen = append(chosen, next.like)
		for s, share := range next.states {
			if _, known := missing[s]; !known {
				missing[s] = 1
			}
			missing[s] *= 1 - share
		}
	}
	if err := sweep.WriteGuide(chosen); err != nil {
		return err
	}
	return measure(ctx, reached)
}

// measure compares sweeps with and without the guide. Both get the same CPU time and use seeds that played no part in
// building the guide.
func measure(ctx context.Context, reached map[int]int) error {
	rows := [][]string{{"in " + measured.String() + " of one core", "runs", "states", "of these rare"}}
	for _, free := range []bool{true, false} {
		o := options()
		o.First, o.Free = 10_000_000, free
		timed, stop := context.WithCancel(ctx)
		begun := process.Time()
		r := sweep.Sweep(timed, o, func(sweep.Result) {
			if process.Time()-begun >= measured {
				stop()
			}
		})
		stop()
		if r.Failed > 0 {
			return fmt.Errorf("it fails: %+v", r.Failures)
		}
		states, rare := 0, 0
		for s := range r.Seen().All() {
			states++
			if reached[s] <= rareBelow {
				rare++
			}
		}
		name := "with the guide"
		if free {
			name = "without"
		}
		rows = append(rows, []string{name, format.Count(r.Runs), format.Count(states), format.Count(rare)})
	}
	fmt.Print(strings.ReplaceAll(docgen.Table(rows), "|", " "))
	return docgen.Write("docs/node/simulator.md", "The simulator", "guide",
		"`go run ./raftlab/sweep/guide` measures this and writes it here.", docgen.Table(rows))
}
