package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// The errors of a disk.
var (
	errSync = errors.New("sim: injected: fsync failed")
	errFull = errors.New("sim: injected: no space left on the disk")
)

// disk is a node's store. It takes a write at once and makes it durable later; a crash before loses
// it, or does not, and of several writes it leaves the first few: what a log of atomic batches shows.
type disk struct {
	*store.Memory // as the process sees it
	world         *World
	node          *node
	// beneath is what is on the disk, but for journal: the writes since then, oldest first. It takes
	// them in only when it must, for most are never needed again.
	beneath  *store.Memory
	journal  []write
	database *database // is given the same; nil for none
	surface  surface
	shown    int  // of the journal, are in surface
	failed   bool // until the process ends
	full     bool

	// joined is the index at which a node became a member that began on this disk when it was empty. Until its log
	// reaches that, it has no vote. 0 for none.
	joined uint64

	// By a ManualCluster alone:
	written raft.HardState // last
	hangs   bool           // no write becomes durable before Flush
	kept    int            // of what is not durable, how many writes a crash leaves
}

// begin makes an empty disk that of a node that joins.
func (d *disk) begin(hs raft.HardState) error {
	stores := []store.Store{d.Memory, d.beneath}
	if d.database != nil {
		if err := d.database.open(); err != nil {
			return err
		}
		stores = append(stores, d.database.store)
	}
	for _, s := range stores {
		if err := s.Bootstrap(raft.Base{}); err != nil && !errors.Is(err, store.ErrNotEmpty) {
			return err
		}
		if err := s.Save(&hs, nil); err != nil {
			return err
		}
	}
	d.surface.state, d.written = hs, hs
	return nil
}

// close lets go of what is beside memory.
func (d *disk) close() {
	if d.database != nil {
		d.database.close()
	}
}

// write is one atomic write.
type write struct {
	durable time.Duration   // from then on; never for one that no later write has synced
	state   *raft.HardState // nil where that stays
	kind    writeKind
	name    string // see Writes
	entries []raft.Entry
	base    *raft.Base              // of writeBase and writeTruncation
	other   func(store.Store) error // what it is instead of a Save; else nil
}

type writeKind uint8

const (
	writeLog        writeKind = iota
	writeBase                 // the log is empty and begins after base
	writeTruncation           // the log begins after base
	writeContent              // of a snapshot; the log stays as it is
)

func (x *write) do(s store.Store) error {
	if x.other != nil {
		return x.other(s)
	}
	return s.Save(x.state, x.entries)
}

// parted reports whether a write changes several things that are to change together.
func (x *write) parted() bool { return x.kind == writeBase || x.state != nil && len(x.entries) > 0 }

// keptWrites bounds the journal.
const keptWrites = 4096

func newDisk(w *World, n *node) *disk {
	d := &disk{world: w, node: n, Memory: store.NewMemory(), beneath: store.NewMemory()}
	if w.options.Store == StorePebble {
		d.database = newDatabase(w, n)
	}
	return d
}

func (d *disk) Save(hs *raft.HardState, entries []raft.Entry) error {
	if n := len(entries); n > 0 {
		if entries[0].Index <= d.node.last {
			d.world.reached.Truncated++
		}
		d.node.last = entries[n-1].Index
	}
	return d.write(write{state: hs, entries: entries}, true)
}

func (d *disk) Bootstrap(base raft.Base) error {
	// What is refused must not come to the journal, not even where the sync then fails.
	if err := d.Memory.Clone().Bootstrap(base); err != nil {
		return err
	}
	return d.write(write{kind: writeBase, name: "bootstrap", base: &base,
		other: func(s store.Store) error { return s.Bootstrap(base) }}, true)
}

func (d *disk) TakeChunk(c raft.Chunk) error {
	c.Data = slices.Clone(c.Data) // for the write comes later
	return d.write(write{kind: writeContent, name: "chunk", other: func(s store.Store) error { return s.TakeChunk(c) }},
		false)
}

func (d *disk) Publish(s raft.Snapshot) error {
	d.world.reached.SnapshotsTaken++
	d.node.published = true
	d.showCommitted(s.Index)
	return d.write(write{kind: writeContent, name: "snapshot", other: func(t store.Store) error { return t.Publish(s) }},
		true)
}

func (d *disk) Gather(g raft.ReceivedChunk) error {
	d.world.ambientFault.interrupt(d.world, d.node)
	d.world.compete(d.node, g)
	return d.write(write{kind: writeContent, name: "chunk", other: func(s store.Store) error { return s.Gather(g) }},
		false)
}

func (d *disk) Install(s raft.Snapshot, hs *raft.HardState) error {
	d.world.reached.SnapshotsInstalled++
	d.node.last, d.node.installed = s.Index, true
	d.node.stateSteps = append(d.node.stateSteps, stateStep{installs: true})
	d.world.strand(d.node)
	return d.write(write{kind: writeBase, name: "install", state: hs, base: &s.Base,
		other: func(t store.Store) error { return t.Install(s, hs) }}, true)
}

func (d *disk) Compact(base raft.Base) error {
	d.world.reached.Compactions++
	d.showCommitted(base.Index)
	return d.write(write{kind: writeTruncation, name: "truncation", base: &base,
		other: func(s store.Store) error { return s.Compact(base) }}, true)
}

// showCommitted comes before what builds on an entry being committed. A node that is a quorum by itself commits what it
// wrote in the same turn. Nobody is to find that gone, or in a snapshot, before it was seen.
func (d *disk) showCommitted(index uint64) {
	if index > d.world.check.Committed() {
		d.sync()
		d.world.judge(d.node)
	}
}

// write takes a write. The node waits until it is durable, if it is to be synced.
func (d *disk) write(x write, synced bool) error {
	w, n := d.world, d.node
	if d.failed {
		return errSync
	}
	if synced && n.writes == 0 {
		n.early = len(n.said)
		// What is said early is judged by what the node knows now. One that comes to a new term or takes
		// another log says nothing early, and may already act as it will only once that is durable.
		if x.state == nil && x.kind != writeBase && n.alive() {
			w.judge(n)
		}
	}
	if synced {
		n.writes++
	}
	if d.full {
		d.failed = true
		return errFull
	}
	what := noAction
	if w.byHand() && x.name != stateWrite {
		held := x // a copy, so that x itself stays off the heap
		what = w.hand.atWrite(n, &held)
		x = held
	}
	if what == CrashBefore {
		return errCrash
	}
	d.hangs = d.hangs || what == HangWrite
	x.durable = never
	broken := false
	if synced {
		var took time.Duration
		if took, broken = w.ambientFault.sync(w); what == FailWrite || what == FailButWrite {
			broken = true
		}
		if d.hangs {
			took = hung
		}
		if !broken {
			n.cursor += took
			x.durable = n.cursor
			for i := len(d.journal) - 1; i >= 0 && d.journal[i].durable == never; i-- {
				d.journal[i].durable = x.durable
			}
		}
	}
	if broken {
		d.journal = append(d.journal, x)
		if what == FailButWrite {
			d.sync()
		}
		d.failed = true
		w.reached.FailedSyncs++
		w.tell(n, actionlog.Action{Kind: actionlog.Disk, Text: "fsync fails"})
		return errSync
	}
	if err := x.do(d.Memory); err != nil {
		return err
	}
	d.journal = append(d.journal, x)
	if x.state != nil {
		d.written, d.joined = *x.state, cmp.Or(d.joined, x.state.Joined)
	}
	if what == CrashAfter {
		d.sync()
		return errCrash
	}
	if len(d.journal) > keptWrites {
		return d.settle(d.durable())
	}
	return nil
}

// sync makes all that was written durable now.
func (d *disk) sync() {
	for i := range d.journal {
		d.journal[i].durable = min(d.journal[i].durable, d.world.now)
	}
}

// durable is how many writes of the journal are durable now.
func (d *disk) durable() int {
	n := 0
	for n < len(d.journal) && d.journal[n].durable <= d.world.now {
		n++
	}
	return n
}

// settle takes the first n writes of the journal in.
func (d *disk) settle(n int) error {
	for i := range d.journal[:n] {
		if d.database != nil {
			if err := d.database.take(d.beneath, &d.journal[i]); err != nil {
				return fmt.Errorf("sim: %s's database: %w", d.node.id, err)
			}
		}
		if err := d.journal[i].do(d.beneath); err != nil {
			return fmt.Errorf("sim: %s's disk: %w", d.node.id, err)
		}
	}
	d.show()
	d.shown -= n
	d.journal = append(d.journal[:0:0], d.journal[n:]...)
	return nil
}

// damage flips a bit of what is on the disk while no process runs, and says of what; of nothing where there is nothing.
func (d *disk) damage(dice *dice) (what string) {
	if what = d.beneath.Damage(dice.below); what != "" {
		d.Memory = d.beneath.Clone()
	}
	return what
}

// crash forgets what is not durable, or not all of it. The next process finds the rest.
func (d *disk) crash(dice *dice) error {
	n := d.durable()
	pending := len(d.journal) - n
	kept := 0
	if pending > 0 {
		if kept = min(d.kept, pending); !d.world.byHand() {
			kept = pick(dice, 0, 0, pending, pending-1, dice.below(pending+1))
		}
		if lost := pending - kept; lost > 0 {
			d.world.reached.LostWrites += lost
		}
		if kept > 0 && kept < pending {
			d.world.reached.TornWrites++
		}
	}
	d.world.options.Script.crashed(d.node, pending-kept)
	for i := range d.journal[n : n+kept] {
		d.journal[n+i].durable = d.world.now
	}
	if err := d.settle(n + kept); err != nil {
		return err
	}
	if d.database != nil {
		var next *write
		if len(d.journal) > 0 {
			next = &d.journal[0]
		}
		if err := d.database.crash(d.beneath, next); err != nil {
			return fmt.Errorf("sim: %s's database: %w", d.node.id, err)
		}
	}
	d.journal = d.journal[:0]
	d.failed, d.hangs = false, false
	d.Memory = d.beneath.Clone()
	return nil
}
