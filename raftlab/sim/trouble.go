package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/nemesis"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// Troubles are what may go wrong by itself, by the names that Options.Trouble takes: rows of the table of faults.
func Troubles() []string { return nemesis.Names(nemesis.Ambient()) }

// ambientFault is what goes wrong in a world, as drawn from its seed. Zero odds and intervals are off.
type ambientFault struct {
	dice dice

	latency time.Duration // a message takes from an eighth of it up to all of it
	inOrder bool          // between two nodes, those that nothing delays
	loss, duplicate,
	tail, hold odds // of a message

	belated   odds // of a campaign
	campaigns dice // for these

	part time.Duration // between two times at which links fail, on average

	quick          time.Duration // a sync takes from an eighth of it up to all of it
	slow, failSync odds          // of a sync
	fill           time.Duration // between two full disks, on average
	rot            time.Duration // between two disks that are lost or lie about what was written, on average

	slack float64 // a clock is off by at most that part
	drift int     // the percentage by which two clocks may thus differ; 0 where nobody relies on it

	crash         time.Duration // between two crashes, on average
	crashInWrite  odds          // of a write
	crashInChange odds          // of a leader's write while a configuration is not committed
	crashInChunks odds          // of a chunk that is kept of a snapshot
	chunks        dice          // for these

	stall time.Duration // between two pauses, on average

	ended time.Duration // when all of it did; never before
}

// What happens again and again, by itself.
const (
	troubleCrash = iota
	troubleStall
	troubleFull
	troublePart
	troubleRot
	troubles
)

func newTrouble(o Options) (ambientFault, error) {
	for _, name := range o.Trouble {
		if !slices.Contains(Troubles(), name) {
			return ambientFault{}, fmt.Errorf("sim: there is no trouble %q; there are %s", name, strings.Join(Troubles(), ", "))
		}
	}
	d := newDice(o.Seed, "character")
	t := ambientFault{dice: newDice(o.Seed, "trouble"), chunks: newDice(o.Seed, "chunks"),
		campaigns: newDice(o.Seed, "campaigns"), ended: never}
	const ms = time.Millisecond
	t.latency = pick(&d, ms/2, ms, 2*ms, 10*ms)
	t.quick = pick(&d, ms/4, ms, 2*ms)
	t.inOrder = true
	t.drift = 1
	// Each is drawn whether it is wanted or not, so that one trouble more leaves the others alone.
	for _, draw := range []struct {
		name string
		draw func()
	}{
		{"messages", func() {
			t.inOrder = d.below(3) == 0
			t.loss = chances(pick(&d, 0, 0, 0.001, 0.01, 0.05))
			t.duplicate = chances(pick(&d, 0, 0.001, 0.01, 0.1))
			t.tail = chances(pick(&d, 0, 0.001, 0.01, 0.1))
			t.hold = chances(pick(&d, 0, 0.0005, 0.005))
			t.part = pick(&d, 0, 2*time.Second, 5*time.Second)
			t.belated = chances(pick(&t.campaigns, 0, 0.3))
		}},
		{"crashes", func() {
			t.crash = pick(&d, 0, time.Second/2, 2*time.Second, 5*time.Second)
			t.crashInWrite = chances(pick(&d, 0, 0.0005, 0.002, 0.008))
			t.crashInChange = chances(pick(&d, 0, 0.05, 0.3))
			t.crashInChunks = chances(pick(&t.chunks, 0, 0.1, 0.5))
		}},
		{"disk", func() {
			t.slow = chances(pick(&d, 0, 0.001, 0.01, 0.05))
			t.failSync = chances(pick(&d, 0, 0.0005, 0.002))
			t.fill = pick(&d, 0, 0, 10*time.Second)
			t.rot = pick(&d, 0, 0, 5*time.Second, 15*time.Second)
		}},
		{"clocks", func() {
			t.slack = pick(&d, 0.01, 0.05, 0.1)
			t.drift = 1 + int(math.Ceil(200*t.slack/(1+t.slack)))
		}},
		{"pauses", func() { t.stall = pick(&d, 0, 2*time.Second, 5*time.Second) }},
	} {
		before := t
		if draw.draw(); !slices.Contains(o.Trouble, draw.name) {
			t = before
		}
	}
	// Right clocks are for nodes without leases, too, which defend their leaders by other rules.
	if leases := newDice(o.Seed, "leases"); t.slack == 0 && slices.Contains(o.Trouble, "operator") &&
		leases.below(2) == 0 {
		t.drift = 0
	}
	return t, nil
}

// calm ends all trouble.
func (t *ambientFault) calm(now time.Duration) {
	*t = ambientFault{dice: t.dice, latency: t.latency, quick: t.quick, inOrder: t.inOrder, slack: t.slack,
		drift: t.drift, ended: now}
}

// outlasts reports whether a message that arrives now was held back until long after all trouble has ended.
func (t *ambientFault) outlasts(sent, now time.Duration) bool {
	return sent <= t.ended && now-busTimeout > t.ended
}

// crashInTrouble ends a process, unless all trouble has ended by now.
func (w *World) crashInTrouble(n *node) {
	if w.ambientFault.ended == never {
		w.crash(n)
	}
}

// tickRate draws how long a tick is by the true time. The inner conversion keeps processors from multiplying and adding
// in one step, which rounds differently.
func (t *ambientFault) tickRate(tick time.Duration) time.Duration {
	off := 2*float64(t.dice.below(1001))/1000 - 1
	return time.Duration(float64(tick) * (1 + float64(off*t.slack)))
}

// sync draws how long a sync takes, and whether it fails.
func (t *ambientFault) sync(w *World) (took time.Duration, broken bool) {
	// A node that ends by itself may be one too many for a while: it comes back.
	if t.dice.hit(t.failSync) && (w.spare() || t.dice.below(2) == 0) {
		return 0, true
	}
	if t.dice.hit(t.slow) {
		w.reached.SlowSyncs++
		return t.dice.long(10*time.Millisecond, 500*time.Millisecond), false
	}
	return t.dice.between(t.quick/8, t.quick), false
}

// doom is how a process ends that crashes about a write.
type doom uint8

const (
	doomNone            doom = iota
	doomAtOnce               // before what may be said early is
	doomBeforeSync           // after that, before the write is durable
	doomBeforeMessages       // it is durable, and nothing that follows from it has been said
	doomBetweenMessages      // some of that has
)

// doom draws whether and how a process crashes about its writes: more often when there are several, of which a crash
// may leave some.
func (t *ambientFault) doom(w *World, n *node) doom {
	if c := n.replica.Core(); t.crashInChange > 0 && c.Leads() && c.ConfigurationIndex() > c.Commit() &&
		t.dice.hit(t.crashInChange) {
		// Whether the others can go on or not: it comes back. Mostly others have then what it has not itself.
		return pick(&t.dice, doomBeforeSync, doomBeforeSync, doomAtOnce, doomBeforeMessages, doomBetweenMessages)
	}
	if n.installed && t.chunks.hit(t.crashInChunks/2) && w.spare() {
		return doomBeforeSync
	}
	likely := t.crashInWrite
	if n.writes > 1 {
		likely *= 16
	}
	if !t.dice.hit(likely) || !w.spare() {
		return doomNone
	}
	return doom(1 + t.dice.below(4))
}

// interrupt perhaps has a node crash soon after it was sent a chunk of a snapshot: the next process goes on with what
// it finds of them.
func (t *ambientFault) interrupt(w *World, n *node) {
	if t.chunks.hit(t.crashInChunks) && w.spare() {
		w.later(n, w.now+t.chunks.long(time.Millisecond/10, 20*time.Millisecond), (*World).crashInTrouble)
	}
}

// spare reports whether the members go on deciding when one more is gone.
func (w *World) spare() bool {
	c, _ := w.configured()
	return w.spareOf(c.Voters) && (len(c.Outgoing) == 0 || w.spareOf(c.Outgoing))
}

func (w *World) spareOf(voters []raft.NodeID) bool {
	gone := 1
	for _, id := range voters {
		if n := w.nodes[w.find(id)]; !n.alive() || n.frozen || n.stalled {
			gone++
		}
	}
	return 2*gone < len(voters)
}

// beginTrouble schedules what happens by itself.
func (w *World) beginTrouble() {
	for what := range troubles {
		w.again(what)
	}
}

// again schedules the next of a trouble.
func (w *World) again(what int) {
	t := &w.ambientFault
	if interval := [...]time.Duration{t.crash, t.stall, t.fill, t.part, t.rot}[what]; interval > 0 {
		w.after(t.dice.between(0, 2*interval), func() { w.happen(what) })
	}
}

// happen has a trouble come about.
func (w *World) happen(what int) {
	t := &w.ambientFault
	w.again(what)
	if what == troublePart {
		w.shutLinks()
		return
	}
	n := w.nodes[t.dice.below(len(w.nodes))]
	if what == troubleRot {
		w.spoil(n)
		return
	}
	if !n.alive() || n.frozen || n.stalled || !w.spare() {
		return
	}
	switch what {
	case troubleCrash:
		// Ten times as often while it writes.
		if t.crash > 0 && (n.busy > w.now || t.dice.below(10) == 0) {
			w.crash(n)
		}
	case troubleStall:
		if t.stall > 0 {
			w.pause(n, &n.stalled)
			w.later(n, w.now+t.dice.long(20*time.Millisecond, 5*time.Second),
				func(w *World, n *node) { w.resume(n, &n.stalled) })
		}
	case troubleFull:
		if t.fill > 0 {
			n.disk.full = true
			w.options.Script.fills(n, true)
			w.tell(n, actionlog.Action{Kind: actionlog.Disk, Text: "full"})
			w.reached.FullDisks++
			w.after(t.dice.long(10*time.Millisecond, 3*time.Second), func() {
				n.disk.full = false
				w.options.Script.fills(n, false)
				w.tell(n, actionlog.Action{Kind: actionlog.Disk, Text: "has space again"})
			})
		}
	}
}

// shutLinks has some links fail, in one direction each, and come back one by one.
func (w *World) shutLinks() {
	if w.ambientFault.part == 0 {
		return
	}
	d := &w.ambientFault.dice
	for range 1 + d.below(2*len(w.nodes)) {
		from, to := d.below(len(w.nodes)), d.below(len(w.nodes))
		shut := d.long(50*time.Millisecond, 3*time.Second)
		w.network.link(from, to).shut = w.now + shut
		w.tellLink(from, to, true, shut)
		w.reached.Shut++
		if shut > w.election() {
			w.handInVain(w.nodes[from], to)
		}
	}
}

// revive has a node that ended by itself start again later.
func (t *ambientFault) revive(w *World, n *node) {
	if !n.killed && !n.lost && !w.byHand() {
		w.restartAfter(n, t.dice.long(5*time.Millisecond, 5*time.Second))
	}
}

// restartAfter starts a dead node again after a while, unless somebody else has, or wants it dead.
func (w *World) restartAfter(n *node, d time.Duration) {
	life := n.life
	w.after(d, func() {
		if n.life == life && !n.alive() && !n.killed && !n.lost {
			// What it comes to is noted there.
			_ = w.restart(n)
		}
	})
}
