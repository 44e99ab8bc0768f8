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

// Injected disk errors.
var (
	errSync = errors.New("sim: injected: fsync failed")
	errFull = errors.New("sim: injected: no space left on the disk")
)

// A disk is a node's simulated store. It accepts a write immediately and makes it durable later. A crash keeps some
// prefix of the writes that are not yet durable, as a log of atomic batches would.
type disk struct {
	*store.Memory // the contents as the process sees them
	world         *World
	node          *node
	// beneath holds the contents without the writes in journal, which are ordered oldest first. Writes are applied to
	// beneath lazily, because most are never needed again.
	beneath  *store.Memory
	journal  []write
	database *database // receives the same writes; nil for none
	surface  surface
	shown    int  // number of journal writes already applied to surface
	failed   bool // a write failed; stays set until the process exits
	full     bool

	// joined is the log index recorded when the node joined the cluster with this disk empty, or 0 if it did not. The
	// node must not vote until its log reaches that index.
	joined uint64

	// Used only by ManualCluster.
	written raft.HardState // the hard state written last
	hangs   bool           // no write becomes durable until Flush
	kept    int            // number of non-durable writes that survive a crash
}

// begin initializes an empty disk for a joining node.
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

// close closes the disk's database, if it has one.
func (d *disk) close() {
	if d.database != nil {
		d.database.close()
	}
}

// A write is one atomic write to a disk.
type write struct {
	durable time.Duration   // when it becomes durable; never until a write syncs it
	state   *raft.HardState // nil if the hard state is unchanged
	kind    writeKind
	name    string // see Writes
	entries []raft.Entry
	base    *raft.Base              // for writeBase and writeTruncation
	other   func(store.Store) error // performs the write; nil for a Save
}

type writeKind uint8

const (
	writeLog        writeKind = iota
	writeBase                 // empties the log, which restarts after base
	writeTruncation           // discards the log up to base
	writeContent              // snapshot or state content; the log is unchanged
)

func (x *write) do(s store.Store) error {
	if x.other != nil {
		return x.other(s)
	}
	return s.Save(x.state, x.entries)
}

// parted reports whether the write has several parts that must change atomically.
func (x *write) parted() bool { return x.kind == writeBase || x.state != nil && len(x.entries) > 0 }

// keptWrites is the journal length above which durable writes are applied and removed.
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
	// A rejected write must not enter the journal, even if the sync then fails.
	if err := d.Memory.Clone().Bootstrap(base); err != nil {
		return err
	}
	return d.write(write{kind: writeBase, name: "bootstrap", base: &base,
		other: func(s store.Store) error { return s.Bootstrap(base) }}, true)
}

func (d *disk) TakeChunk(c raft.Chunk) error {
	c.Data = slices.Clone(c.Data) // the journal replays the write later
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

// showCommitted must precede a write that relies on the entry at index being committed. A node that forms a quorum by
// itself commits entries in the turn that writes them. The checker must observe such an entry before it is compacted
// away or covered by a snapshot.
func (d *disk) showCommitted(index uint64) {
	if index > d.world.check.Committed() {
		d.sync()
		d.world.checkNode(d.node)
	}
}

// write performs a write. If synced is true, the node waits until the write is durable.
func (d *disk) write(x write, synced bool) error {
	w, n := d.world, d.node
	if d.failed {
		return errSync
	}
	if synced && n.writes == 0 {
		n.early = len(n.said)
		// Check the node now, since its early messages depend on its current state. Skip that if it is changing its
		// hard state or replacing its log: it then sends no early messages, and its memory may already be ahead of its
		// disk.
		if x.state == nil && x.kind != writeBase && n.alive() {
			w.checkNode(n)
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
		held := x // copy, so that x does not escape to the heap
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
		w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "fsync fails"})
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

// sync makes all writes durable immediately.
func (d *disk) sync() {
	for i := range d.journal {
		d.journal[i].durable = min(d.journal[i].durable, d.world.now)
	}
}

// durable returns the number of journal writes that are durable by now.
func (d *disk) durable() int {
	n := 0
	for n < len(d.journal) && d.journal[n].durable <= d.world.now {
		n++
	}
	return n
}

// settle applies the first n journal writes to beneath and the database, and removes them from the journal.
func (d *disk) settle(n int) error {
	for i := range d.journal[:n] {
		if d.database != nil {
			if err := d.database.applyWrite(d.beneath, &d.journal[i]); err != nil {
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

// damage flips a bit on the disk of a stopped node. It returns a description of the damaged data, or "" if there is
// nothing to damage.
func (d *disk) damage(dice *dice) (what string) {
	if what = d.beneath.Damage(dice.below); what != "" {
		d.Memory = d.beneath.Clone()
	}
	return what
}

// crash discards the writes that are not durable, except for a prefix of them, which may be empty or complete. The next
// process starts from the result.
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
