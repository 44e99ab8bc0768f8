package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// Troubles returns the names of the background faults that Options.Trouble accepts. They come from the fault table in
// package nemesis.
func Troubles() []string { return nemesis.Names(catalogue.Ambient()) }

// ambientFault holds a world's background fault rates, which are chosen at random from its seed. A zero probability or
// interval disables the fault.
type ambientFault struct {
	dice dice

	latency time.Duration // maximum normal message latency; the minimum is an eighth of it
	inOrder bool          // messages on a link stay in order unless a fault delays them
	loss, duplicate,
	tail, hold odds // probabilities per message

	belated   odds // probability that a campaign's votes are held back
	campaigns dice // random source for belated

	part time.Duration // mean interval between link failures

	quick          time.Duration // maximum normal sync duration; the minimum is an eighth of it
	slow, failSync odds          // probabilities per sync
	fill           time.Duration // mean interval between full disks
	rot            time.Duration // mean interval between lost or corrupted disks

	slack float64 // maximum clock rate error, as a fraction
	drift int     // resulting bound on drift between two clocks, in percent; 0 without leases

	crash         time.Duration // mean interval between crashes
	crashInWrite  odds          // probability per turn that writes
	crashInChange odds          // the same, for a leader with an uncommitted configuration
	crashInChunks odds          // probability per stored snapshot chunk
	chunks        dice          // random source for crashInChunks

	stall time.Duration // mean interval between pauses

	ended time.Duration // when the background faults ended, or never
}

// The recurring background faults.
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
			return ambientFault{}, fmt.Errorf("sim: unknown background fault %q; use one of %s", name, strings.Join(Troubles(), ", "))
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
	// Choose the rates of disabled faults too, so that enabling one fault does not change the rates of the others.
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
	// If clocks are accurate, also test nodes without leases, which protect their leader from disruptive candidates by
	// different rules.
	if leases := newDice(o.Seed, "leases"); t.slack == 0 && slices.Contains(o.Trouble, "operator") &&
		leases.below(2) == 0 {
		t.drift = 0
	}
	return t, nil
}

// calm ends all background faults.
func (t *ambientFault) calm(now time.Duration) {
	*t = ambientFault{dice: t.dice, latency: t.latency, quick: t.quick, inOrder: t.inOrder, slack: t.slack,
		drift: t.drift, ended: now}
}

// outlasts reports whether a message arriving at now was sent before the background faults ended and delayed until more
// than busTimeout afterward.
func (t *ambientFault) outlasts(sent, now time.Duration) bool {
	return sent <= t.ended && now-busTimeout > t.ended
}

// crashInTrouble crashes a process, unless the background faults have ended.
func (w *World) crashInTrouble(n *node) {
	if w.ambientFault.ended == never {
		w.crash(n)
	}
}

// tickRate chooses the length of a node's tick in true virtual time. The inner conversion prevents a fused
// multiply-add, which would round differently on some CPUs.
func (t *ambientFault) tickRate(tick time.Duration) time.Duration {
	off := 2*float64(t.dice.below(1001))/1000 - 1
	return time.Duration(float64(tick) * (1 + float64(off*t.slack)))
}

// sync chooses the duration of a sync and whether it fails.
func (t *ambientFault) sync(w *World) (took time.Duration, broken bool) {
	// The node's exit may cost the cluster its quorum, but only until the node restarts.
	if t.dice.hit(t.failSync) && (w.spare() || t.dice.below(2) == 0) {
		return 0, true
	}
	if t.dice.hit(t.slow) {
		w.reached.SlowSyncs++
		return t.dice.long(10*time.Millisecond, 500*time.Millisecond), false
	}
	return t.dice.between(t.quick/8, t.quick), false
}

// A doom is a crash point relative to a turn's writes.
type doom uint8

const (
	doomNone            doom = iota
	doomAtOnce               // before the early messages leave
	doomBeforeSync           // after they leave, before the writes are durable
	doomBeforeMessages       // after the writes are durable, before any other output leaves
	doomBetweenMessages      // after some of that output has left
)

// doom chooses whether and where a process crashes around its writes. A crash is more likely if there are several
// writes, since it can then keep only some of them.
func (t *ambientFault) doom(w *World, n *node) doom {
	if c := n.replica.Core(); t.crashInChange > 0 && c.Leads() && c.ConfigurationIndex() > c.Commit() &&
		t.dice.hit(t.crashInChange) {
		// Crash even if the quorum is lost, since the node restarts. Favor the case in which followers have an entry
		// that the leader loses.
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

// interrupt may crash a node soon after it receives a snapshot chunk. The next process continues from the chunks that
// survived.
func (t *ambientFault) interrupt(w *World, n *node) {
	if t.chunks.hit(t.crashInChunks) && w.spare() {
		w.later(n, w.now+t.chunks.long(time.Millisecond/10, 20*time.Millisecond), (*World).crashInTrouble)
	}
}

// spare reports whether the voters would keep a quorum if one more of them went down.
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

// beginTrouble schedules the recurring background faults.
func (w *World) beginTrouble() {
	for what := range troubles {
		w.again(what)
	}
}

// again schedules the next occurrence of a background fault.
func (w *World) again(what int) {
	t := &w.ambientFault
	if interval := [...]time.Duration{t.crash, t.stall, t.fill, t.part, t.rot}[what]; interval > 0 {
		w.after(t.dice.between(0, 2*interval), func() { w.happen(what) })
	}
}

// happen injects a background fault and schedules its next occurrence.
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
		// A crash is ten times as likely during a write.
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
			w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "full"})
			w.reached.FullDisks++
			w.after(t.dice.long(10*time.Millisecond, 3*time.Second), func() {
				n.disk.full = false
				w.options.Script.fills(n, false)
				w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "has space again"})
			})
		}
	}
}

// shutLinks takes down some random one-way links, each for its own random duration.
func (w *World) shutLinks() {
	if w.ambientFault.part == 0 {
		return
	}
	d := &w.ambientFault.dice
	for range 1 + d.below(2*len(w.nodes)) {
		from, to := d.below(len(w.nodes)), d.below(len(w.nodes))
		shut := d.long(50*time.Millisecond, 3*time.Second)
		w.network.link(from, to).shut = w.now + shut
		w.logLink(from, to, true, shut)
		w.reached.Shut++
		if shut > w.election() {
			w.handInVain(w.nodes[from], to)
		}
	}
}

// revive schedules the restart of a node, unless it was killed deliberately, is lost, or is under manual control.
func (t *ambientFault) revive(w *World, n *node) {
	if !n.killed && !n.lost && !w.byHand() {
		w.restartAfter(n, t.dice.long(5*time.Millisecond, 5*time.Second))
	}
}

// restartAfter restarts a dead node after d, unless it has been restarted, killed or lost in the meantime.
func (w *World) restartAfter(n *node, d time.Duration) {
	life := n.life
	w.after(d, func() {
		if n.life == life && !n.alive() && !n.killed && !n.lost {
			// restart records any failure itself.
			_ = w.restart(n)
		}
	})
}
