// Command guide writes the guide of sweeps, and what that is worth: it does many runs, looks which settings lead to
// states that others seldom reach, tries these again, and keeps the best. Start it in the module's folder. It takes
// some minutes.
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
	sample     = 1000 // runs by which states are rare or not
	rareBelow  = 10   // of these runs, in which a state was reached
	candidates = 160
	tries      = 4  // of each candidate
	kept       = 64 // of these
	measured   = 60 * time.Second
)

// tried is what came of the runs with the settings of a seed.
type tried struct {
	like   uint64
	states map[int]float64 // in what part of the runs
	events int             // a run: what it costs, on any machine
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

// run does the run of one seed.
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
	reached := map[int]int{} // in how many runs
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
	// What a state is worth that few runs reach. One that none of the others reached may be an accident.
	worth := func(s int) float64 {
		if reached[s] > rareBelow {
			return 0
		}
		return 1 / float64(2+reached[s])
	}
	missing := map[int]float64{} // the likelihood that no run that was chosen reaches it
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

// measure does sweeps with and without the guide, in the same time of the processor, over seeds that it was not made
// from.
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
