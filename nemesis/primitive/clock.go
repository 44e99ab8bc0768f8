package primitive

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/script"
)

// A clock describes a fault that skews the clock of one running node. A node that does not serve lease reads, which is
// the default, must stay correct under any rate or jump. Lease reads tolerate only bounded skew, which the checkers
// compute from Outcome.Clocks.
type clock struct {
	draw      func(rng nemesis.Rand) cluster.ClockFaults
	parameter nemesis.Parameter[cluster.ClockFaults]
	set       cluster.ClockFaults // set by the user; if zero, each injection calls draw
}

var rateOfClock = nemesis.Parameter[cluster.ClockFaults]{
	Meaning: script.Rates,
	Show:    func(f cluster.ClockFaults) string { return strconv.FormatFloat(f.Rate, 'g', -1, 64) },
	Set: func(_ cluster.ClockFaults, value string) (cluster.ClockFaults, bool) {
		rate, err := script.ParseRate(value)
		return cluster.ClockFaults{Rate: rate}, err == nil
	},
}

var jumpOfClock = nemesis.Parameter[cluster.ClockFaults]{
	Meaning: script.Jumps,
	Show:    func(f cluster.ClockFaults) string { return f.Jump.String() },
	Set: func(_ cluster.ClockFaults, value string) (cluster.ClockFaults, bool) {
		jump, err := script.ParseJump(value)
		return cluster.ClockFaults{Jump: jump}, err == nil
	},
}

// on fills in f so that it applies k to the clock of one node.
func (k clock) on(f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.Minimum, f.Failpoints, f.Uses = nemesis.ClassClock, []string{"clock"}, true, 1,
		true, []nemesis.Ability{nemesis.ToBreak}
	f.Below = cluster.Clock
	f.Proof, f.Do = nemesis.ClockProof, k.install
	if k.parameter.Set == nil {
		return f
	}
	f.Value = k.parameter.Value(k.set, func(set cluster.ClockFaults) nemesis.Fault {
		other := k
		other.set = set
		return other.on(f)
	})
	f.Value.Meaning += nemesis.OrDrawn
	return f
}

func aJump(rng nemesis.Rand) cluster.ClockFaults {
	jump := time.Duration(200+rng.IntN(20_000)) * time.Millisecond
	if rng.IntN(2) == 0 {
		jump = -jump
	}
	return cluster.ClockFaults{Jump: jump}
}

func backAndForth(rng nemesis.Rand) cluster.ClockFaults {
	return cluster.ClockFaults{
		Strobe: time.Duration(100+rng.IntN(3000)) * time.Millisecond,
		Period: time.Duration(30+rng.IntN(400)) * time.Millisecond,
	}
}

func aRate(rng nemesis.Rand) cluster.ClockFaults {
	rate := 1.2 + float64(rng.IntN(89))/10
	if rng.IntN(2) == 0 {
		rate = 1 / rate
	}
	return cluster.ClockFaults{Rate: rate}
}

func (k clock) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	node, err := s.Victim(nemesis.IDs(s.Cluster), nemesis.TheProcess)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	faults := k.set
	if faults == (cluster.ClockFaults{}) {
		faults = k.draw(s.Rand)
	}
	w := &SkewedClock{Broken: BrokenNode(s, node)}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{node},
		Clocks: map[string]cluster.ClockFaults{node: faults}}
	if err = w.Inject(ctx, faults, &outcome); cluster.IsClockRefusal(err) {
		return nil, nemesis.Skipped(err)
	}
	return w, outcome.Unless(err)
}

// SkewedClock is an active clock fault.
type SkewedClock struct {
	Broken
	before, begun clockReading // readings just before and just after the latest change
	Ordered       func()       // if not nil, it is called after each change, before the proof
}

// Heal implements Installed. It verifies that the clock runs at the correct rate again. The offset remains, because a
// node's tick count never decreases.
func (w *SkewedClock) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := w.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{w.Node}}
	err := w.start(ctx)
	if err == nil {
		// A node that has just restarted may not respond yet.
		err = w.Prove(ctx, func(ctx context.Context) (err error) {
			outcome.Failpoints, err = w.set(ctx, cluster.ClockFaults{})
			return err
		})
	}
	return outcome.Unless(err)
}

// Inject applies f to the clock, and adds the evidence to o. The clock of a dead node cannot be read, so a node that
// stops as its system declares is evidence too.
func (w *SkewedClock) Inject(ctx context.Context, f cluster.ClockFaults, o *nemesis.Outcome) (err error) {
	limit := cluster.TraitsOf(w.Cluster).MaxClockOffset
	if limit == 0 || f.Rate == 0 && f.Jump.Abs()+f.Strobe <= limit {
		o.Failpoints, err = w.set(ctx, f)
		return err
	}
	before, _ := w.Process(ctx, w.Node)
	if o.Failpoints, err = w.set(ctx, f); err != nil && before.State == "running" {
		if after, _ := w.Process(ctx, w.Node); after.State == "dead" {
			o.Failpoints, o.StoppedByClock = map[string]cluster.Failpoints{w.Node: {}}, w.Node
			return nil
		}
	}
	return err
}

// set applies f, which may be zero, to the clock and verifies the effect.
func (w *SkewedClock) set(ctx context.Context, f cluster.ClockFaults) (map[string]cluster.Failpoints, error) {
	if err := w.order(ctx, f); err != nil {
		return nil, err
	}
	if w.Ordered != nil {
		w.Ordered()
	}
	return w.proof(ctx, f)
}

// order applies f to the clock without verifying the effect.
func (w *SkewedClock) order(ctx context.Context, f cluster.ClockFaults) (err error) {
	if w.before, err = w.readClock(ctx); err != nil {
		return err
	}
	if _, err = w.Breaker.BreakClock(ctx, w.Node, f); err == nil {
		w.begun, err = w.readClock(ctx)
	}
	return err
}

// proof waits until the clock behaves as f, the most recently applied fault, specifies.
func (w *SkewedClock) proof(ctx context.Context, f cluster.ClockFaults) (map[string]cluster.Failpoints, error) {
	early, late := w.begun.Clock.Offset, w.begun.Clock.Offset
	return w.ShowsWithin(ctx, nemesis.ProofTime, func(r cluster.Failpoints) error {
		now, err := w.readClock(ctx)
		if err != nil {
			return err
		}
		early, late = min(early, now.Clock.Offset), max(late, now.Clock.Offset)
		switch {
		case now.Clock.Faults != f:
			return fmt.Errorf("the clock of %s should be %+v, but is %+v", w.Node, f, now.Clock.Faults)
		case f.Strobe > 0:
			if late-early < f.Strobe-time.Millisecond {
				return fmt.Errorf("the clock of %s jumps back and forth by only %v", w.Node, late-early)
			}
			return nil
		}
		return w.checkReadings(f, w.before, w.begun, now)
	})
}

// readClock reads the node's clock, and reads the local clock before and after.
func (w *SkewedClock) readClock(ctx context.Context) (s clockReading, err error) {
	s.asked = time.Now()
	s.Failpoints, err = w.Breaker.Failpoints(ctx, w.Node)
	s.heard = time.Now()
	return s, err
}

type clockReading struct {
	cluster.Failpoints
	asked, heard time.Time
}

// checkReadings returns an error if the readings contradict f. Between begun and now, the node's clock must have
// advanced by the rate times the elapsed local time, which is known only within bounds. Between before and begun it
// must have jumped by f.Jump.
func (w *SkewedClock) checkReadings(f cluster.ClockFaults, before, begun, now clockReading) error {
	rate := f.Rate
	if rate == 0 {
		rate = 1
	}
	passed := func(a, b clockReading) (least, most time.Duration) { return b.asked.Sub(a.heard), b.heard.Sub(a.asked) }
	const enough = 250 * time.Millisecond
	least, most := passed(begun, now)
	if least < enough {
		return fmt.Errorf("too little time has passed to measure the clock of %s", w.Node)
	}
	lo, hi := scaled(least, rate)-time.Millisecond, scaled(most, rate)+time.Millisecond
	if rate != 1 && lo <= most+time.Millisecond && hi >= least-time.Millisecond {
		return fmt.Errorf("too little time has passed to tell the clock of %s, at the rate %g, from a correct one", w.Node,
			rate)
	}
	if seen := now.Clock.Seen - begun.Clock.Seen; seen < lo || seen > hi {
		return fmt.Errorf("the clock of %s counted %v in %v to %v, at the rate %g", w.Node, seen, least, most, rate)
	}
	if f.Jump == 0 {
		return nil
	}
	_, most = passed(before, begun)
	// A jump is relative to the node's tick count, which may differ slightly from its clock.
	if moved := begun.Clock.Seen - before.Clock.Seen - f.Jump; moved < -50*time.Millisecond ||
		moved > most+50*time.Millisecond {
		return fmt.Errorf("the clock of %s jumped by %v, not by %v", w.Node, moved+f.Jump, f.Jump)
	}
	return nil
}

func scaled(d time.Duration, rate float64) time.Duration {
	return time.Duration(math.Round(float64(d) * rate))
}

// ClockFaults lists the faults that skew the clock of one node.
var ClockFaults = []nemesis.Fault{
	clock{draw: aJump, parameter: jumpOfClock}.on(nemesis.Fault{
		Name: "jump-clock", Strategy: "clock",
		Summary: "make one node's clock jump once, forward or backward, by up to 20 s",
		Details: "A node measures time in ticks, and its tick count never decreases. After a backward jump, no time passes " +
			"for the node until its clock returns to its previous value.",
	}),
	clock{draw: backAndForth}.on(nemesis.Fault{
		Name: "strobe-clock", Strategy: "clock",
		Summary: "make one node's clock jump back and forth by up to 3 s, every 30 to 430 ms",
		Details: "Because its tick count never decreases, the node sees one forward jump, after which time advances in " +
			"bursts.",
	}),
	clock{draw: aRate, parameter: rateOfClock}.on(nemesis.Fault{Name: "clock-rate",
		Summary: "make one node's clock run up to ten times faster or slower"}),
}
