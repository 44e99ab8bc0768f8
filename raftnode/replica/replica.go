// Package replica drives the Raft core together with its log and the replicated state machine, on a single goroutine.
// Its inputs are messages, client requests and ticks. Its outputs are messages on the bus and responses through
// callbacks.
//
// The package reads no clock, starts no goroutines, and does I/O only through the interfaces in Config, so the
// simulator and the daemon run the same code.
package replica

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/quorum"
	"coup/raftnode/store"
)

// Config configures a Replica. ID, Store and Bus are required; the other fields have defaults.
type Config struct {
	ID raft.NodeID
	// Voters lists the initial members of a new cluster, and is used only if the store is empty. If there are none, the
	// node waits for a cluster to add it.
	Voters []raft.NodeID
	// Upstreams lists the nodes that a read-only peer fetches from when it joins. Leave it empty for other nodes.
	Upstreams []raft.NodeID
	Store     store.Store
	// State is the table that persists the state machine. Its store must order writes, so that after a crash the state
	// is neither ahead of the log nor behind the log's base. If State is nil, the state is kept in memory and rebuilt
	// at each start from the latest snapshot and the committed entries after it.
	State    fsm.Table
	Bus      bus.Bus
	Seed     uint64
	Logger   *slog.Logger // nil for none
	Observer Observer     // nil for none
	// Members, if not nil, is called with the initial configuration and with each later one, whether or not it is
	// committed. It must not call the replica.
	Members func(raft.Configuration)
	// Actions, if not nil, is called with each action of the node as it happens. The action has no sequence number or
	// timestamp yet. Actions must not block or call the replica.
	Actions func(actionlog.Action)

	// Raft holds the core's settings. New overwrites ID, Storage, Seed, Upstreams, Applied and RestoresInSteps.
	Raft raft.Config

	// FirstLevel is the state machine's feature level before the first entry; see fsm.KV.Level. It must be the same on
	// all nodes. The default is the latest level.
	FirstLevel uint64
	// MaxSessions limits the number of open sessions; further ones are rejected. Default 100,000.
	MaxSessions uint64
	// WatchBytes is the approximate size limit of one watch response. Default 256 KiB.
	WatchBytes int
	// Memory limits the history that the state machine keeps for clients. The defaults are those of package fsm.
	Memory fsm.Memory
	// DiskLow reports whether the disk is nearly full. While it is, a leader rejects commands that grow the state, and
	// snapshots are taken only on request. If DiskLow is nil, the disk is never low.
	DiskLow func() bool

	Tick      time.Duration // duration of a tick, used to advance log time; default 50 ms
	Snapshots Snapshots
}

// Snapshots controls when a node takes snapshots and compacts its log.
type Snapshots struct {
	// Every is the number of applied entries between snapshots. If it is zero, snapshots are taken only on request.
	Every uint64
	// Keep is the number of applied entries that compaction retains for peers that are slightly behind.
	Keep uint64
	// Spare is the maximum number of entries that a leader retains for active peers that are further behind. It
	// defaults to Every.
	Spare uint64
	// Amortized delays a snapshot until the commands applied since the previous one add up to that snapshot's size.
	// Snapshots then never cost more I/O than the log does, however large the state is.
	Amortized bool
	// ChunkBytes is the approximate maximum size of a snapshot chunk. Chunks start at 32 KiB and grow to this size.
	// Default 256 KiB.
	ChunkBytes int
	// RestoreBytes is approximately how much of an installed snapshot is restored into State between two batches of
	// other work. Default 1 MiB. An in-memory state is restored in one step.
	RestoreBytes int
}

// DefaultMaxSessions is the default for Config.MaxSessions.
const DefaultMaxSessions = 100_000

// ErrDiskFull rejects a command that would grow the state while the leader's disk is nearly full.
var ErrDiskFull = errors.New("replica: the leader's disk is nearly full: it accepts only commands that do not grow the state")

// ErrLevel rejects a command that some member may not support yet, during a rolling upgrade.
var ErrLevel = errors.New("replica: not all members run a version that supports this command")

// An Observer is notified of changes to the state machine, for use by checkers. Its methods must not call the replica.
type Observer interface {
	// Applied is called after an entry was applied, with its result and the hash of the state.
	Applied(e raft.Entry, r fsm.Result, hash uint64)
	// Restored is called when the state at b has been restored from a snapshot or loaded at startup. A joining node may
	// have applied entries before its first configuration, in which case b has no members.
	Restored(b raft.Base, hash uint64)
	// Refused is called when an invalid message is dropped.
	Refused(m *raft.Message, err error)
}

// A Result is the response to a client's request.
type Result struct {
	fsm.Result
	Index uint64 // the applied index at the time of the response
	Term  uint64 // this node's term at the time of the response
	Node  raft.NodeID
	Lease bool // the read was served from the leader's lease
}

// ErrSuperseded means that a command's entry was overwritten by another leader. The command had no effect and never
// will.
var ErrSuperseded = errors.New("replica: entry superseded by another leader's")

// ErrFateUnknown means that a received snapshot replaced the log that held a command's entry. This node cannot tell
// whether the command was applied.
var ErrFateUnknown = errors.New("replica: a snapshot replaced the entry; whether it was applied is unknown")

// ErrSnapshotting rejects a snapshot request if a snapshot is in progress, or if nothing was applied since the last
// one.
var ErrSnapshotting = errors.New("replica: a snapshot is being taken, or the last one is still current")

// ErrMembersUnknown rejects a snapshot request on a joining node that has not applied its first configuration yet. Its
// log does not record the membership before that entry.
var ErrMembersUnknown = errors.New("replica: a joining node cannot take a snapshot until it has applied a configuration")

// Consistency selects how a read is served.
type Consistency uint8

// The consistency levels.
const (
	Linearizable Consistency = iota // only on the leader, confirmed by a quorum
	Lease                           // only on the leader, from its lease; without one, like Linearizable
	Follower                        // on any member, using a read index from the leader
)

// Status describes a node.
type Status struct {
	raft.Status
	// ConfigurationIndex is the index of Configuration's entry. The configuration is committed if this is at most
	// Commit.
	ConfigurationIndex uint64
	StateHash          uint64       // hash of the state at Applied; equal on all nodes at the same index
	Sessions           int          // number of open sessions
	SessionBytes       int          // bytes used by the open sessions
	Searches           int          // number of active listings and watches
	Keys               int          // number of keys in the latest snapshot that this process took; 0 if none
	Level              uint64       // the state machine's feature level; see fsm.KV.Level
	Leaderships        []Leadership // the latest terms that this process led, oldest first, at most 64
}

// Leadership is a term in which this process was the leader.
type Leadership struct {
	Term uint64 `json:"term"`
	Over bool   `json:"over"`
}

// A Replica is one node, without its I/O. It is not safe for concurrent use.
type Replica struct {
	id       raft.NodeID
	core     *raft.Raft
	store    store.Store
	state    *fsm.KV
	table    fsm.Table // backs the state; nil if the state is in memory
	bus      bus.Bus
	log      *slog.Logger
	observer Observer
	record   *recorder

	proposals map[uint64]*proposal // by log index
	leaving   []*proposal          // membership changes waiting to leave their committed joint configuration
	asked     map[uint64]query     // reads waiting for a read index from the core, by read ID
	nextRead  uint64
	confirmed []query // reads waiting for their read index to be applied
	searches  searches
	flights   flights
	members   uint64 // index of the configuration that noteMembers last handled
	known     raft.Configuration
	onMembers func(raft.Configuration) // Config.Members; may be nil

	snapshots  Snapshots
	taking     *taking
	restoring  *restoring
	applied    uint64 // bytes of commands applied since the last snapshot started
	first      uint64 // index of the first entry that this process has applied; 0 before that
	truncating bool   // an operator requested log compaction

	maxSessions uint64
	watchBytes  int
	memory      fsm.Memory
	diskLow     func() bool

	tick      uint64 // length of a tick in milliseconds
	sinceTime uint64 // ticks since the log's time was last proposed
	passed    bool   // time has passed, but the core's timeouts have not fired yet
	more      bool   // the last Process left work unfinished
	keys      int    // number of keys in the latest snapshot that this process took; 0 if none

	role        raft.Role
	leader      raft.NodeID
	term        uint64
	leaderships []Leadership
}

// A proposal is a log entry that a client is waiting for. Proposals from different terms can have the same index, and
// are linked through next.
type proposal struct {
	term uint64
	done func(Result, error)
	next *proposal
}

type query struct {
	key   string
	index uint64
	lease bool
	done  func(Result, error)
}

// New starts a replica from the contents of its store. The initial state comes from the state table or the latest
// snapshot, whichever is newer, and is empty if there is neither. Later entries are applied once they are known to be
// committed.
func New(c Config) (*Replica, error) {
	if c.Tick == 0 {
		c.Tick = 50 * time.Millisecond
	}
	if c.DiskLow == nil {
		c.DiskLow = func() bool { return false }
	}
	if c.MaxSessions == 0 {
		c.MaxSessions = DefaultMaxSessions
	}
	if c.WatchBytes == 0 {
		c.WatchBytes = 256 << 10
	}
	if c.Snapshots.Spare == 0 {
		c.Snapshots.Spare = c.Snapshots.Every
	}
	if c.Snapshots.ChunkBytes == 0 {
		c.Snapshots.ChunkBytes = 256 << 10
	}
	if c.Snapshots.RestoreBytes == 0 {
		c.Snapshots.RestoreBytes = 1 << 20
	}
	state, err := c.Store.Load()
	if err != nil {
		return nil, fmt.Errorf("replica: loading the store: %w", err)
	}
	log := c.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	fresh := state.HardState == raft.HardState{} && state.Last == 0 && len(state.Base.Configuration.Voters) == 0
	if fresh {
		base := raft.Base{Configuration: raft.Configuration{Voters: quorum.NewMajority(c.Voters...)}}
		if err := c.Store.Bootstrap(base); err != nil && !errors.Is(err, store.ErrNotEmpty) {
			return nil, fmt.Errorf("replica: initializing the log: %w", err)
		}
	}
	kv := fsm.NewKV()
	if c.State != nil {
		if kv, err = fsm.Open(c.State); err != nil {
			return nil, fmt.Errorf("replica: opening the state: %w", err)
		}
	}
	if c.FirstLevel != 0 && kv.Applied() == 0 {
		kv.BeginAt(c.FirstLevel)
	}
	kv.Remember(c.Memory)
	settings := c.Raft
	settings.ID, settings.Storage, settings.Seed, settings.Upstreams = c.ID, c.Store, c.Seed, c.Upstreams
	settings.Applied, settings.RestoresInSteps = kv.Applied(), c.State != nil
	core, err := raft.New(settings)
	if err != nil {
		return nil, err
	}
	r := &Replica{
		id: c.ID, core: core, store: c.Store, state: kv, table: c.State, bus: c.Bus, log: log, observer: c.Observer,
		proposals: make(map[uint64]*proposal), asked: make(map[uint64]query),
		snapshots: c.Snapshots, maxSessions: c.MaxSessions, watchBytes: c.WatchBytes, memory: c.Memory, diskLow: c.DiskLow,
		tick:    uint64(c.Tick.Milliseconds()),
		members: core.ConfigurationIndex(), known: core.Configuration(), onMembers: c.Members,
		searches: searches{dice: rand.New(rand.NewPCG(c.Seed, 1)), listings: make(map[uint64]*listing)},
	}
	if r.onMembers != nil {
		r.onMembers(r.known)
	}
	if err := r.resume(state.Snapshot); err != nil {
		return nil, err
	}
	r.record = begin(c, core, state)
	log.Info("replica starts", "new", fresh, "term", state.HardState.Term, "vote", state.HardState.Vote,
		"snapshot", state.Snapshot.Index, "applied", r.state.Applied(), "last", state.Last, "voters",
		core.Configuration().Voters)
	return r, nil
}

// resume brings the state at least up to the latest snapshot.
func (r *Replica) resume(s raft.Snapshot) error {
	applied := r.state.Applied()
	switch {
	case applied < s.Index:
		return r.restore(s)
	case applied > 0 && r.observer != nil:
		base, err := r.core.BaseAt(applied)
		if err != nil {
			return fmt.Errorf("replica: the state is at entry %d: %w", applied, err)
		}
		r.observer.Restored(base, r.state.Hash())
	}
	return nil
}

// Core returns the Raft core. The caller must not modify it.
func (r *Replica) Core() *raft.Raft { return r.core }

// Tick advances time by one tick and fires any timeouts.
func (r *Replica) Tick() {
	r.Pass(1)
	r.due()
}

// Pass advances time by the given number of ticks. Timeouts do not fire until the next Process, so the caller can first
// deliver the messages that arrived in the meantime.
func (r *Replica) Pass(ticks int) {
	r.core.Pass(ticks)
	r.passed = true
	r.endSearches()
	if r.core.Leads() && r.restoring == nil && r.state.Sessions() > 0 {
		r.passTime(ticks)
	}
}

func (r *Replica) due() {
	if r.passed {
		r.passed = false
		r.core.Due()
		r.record.noticed(nil, "time-out")
	}
}

// TicksUntilWork returns the number of ticks until the next timeout fires if there is no other input. The caller may
// sleep and pass these ticks all at once, but must not wait longer. It returns 0 if the last Process left work
// unfinished.
func (r *Replica) TicksUntilWork() int {
	switch {
	case r.restoring != nil || r.more:
		return 0
	case r.taking != nil:
		return 1
	case r.core.Leads() && r.state.Sessions() > 0:
		return r.searches.patience(r.core.Ticks(), max(1, min(r.core.TicksUntilWork(), timeEvery-int(r.sinceTime))))
	}
	return r.searches.patience(r.core.Ticks(), r.core.TicksUntilWork())
}

// timeEvery is the number of leader ticks between two entries that advance log time.
const timeEvery = 20

// passTime makes the leader record elapsed time in the log, so that all nodes agree on which sessions have expired. Log
// time does not advance while clients cannot keep their sessions alive: when there is no leader, when the leader cannot
// commit, or when the leader itself was stalled. Receiving more than timeEvery ticks at once counts as a stall.
func (r *Replica) passTime(ticks int) {
	if r.sinceTime += uint64(min(ticks, timeEvery)); r.sinceTime < timeEvery {
		return
	}
	now := r.state.Time() + r.sinceTime*r.tick
	r.sinceTime = 0
	if _, _, err := r.core.Propose(fsm.Command{Op: fsm.Clock, Now: now}.Encode()); err != nil {
		// Discard the rejected time and retry on the next tick. If it accumulated, sessions used in the meantime would
		// appear to have been idle for all of it.
		r.sinceTime = timeEvery - 1
	}
}

// lasting pads a session's TTL, in milliseconds, so that the session lasts at least ttl from its client's point of
// view. Log time advances in steps, so a session's last use can appear up to one step older than it is.
func (r *Replica) lasting(ttl uint64) uint64 {
	return min(ttl, math.MaxUint64-timeEvery*r.tick) + timeEvery*r.tick
}

// Receive processes a message from a peer. An invalid message is logged and dropped.
func (r *Replica) Receive(m raft.Message) {
	r.record.received(&m)
	if err := r.core.Step(m); err != nil {
		r.log.Warn("message dropped", "from", m.From, "type", m.Type, "error", err)
		if r.observer != nil {
			r.observer.Refused(new(m), err) // copy m here, so that valid messages do not escape to the heap
		}
	}
	r.record.noticed(&m, "")
}

// Propose submits a command, and returns the index and term of its entry. The index is 0 if the command was rejected.
//
// done is called at most once: immediately for a rejection, or from a later Process. It is never called if the outcome
// stays unknown, so the caller needs a timeout. After *raft.NotLeaderError, raft.ErrOverloaded, raft.ErrTransferring or
// ErrSuperseded, the command had no effect. After ErrFateUnknown, it may have taken effect.
func (r *Replica) Propose(c fsm.Command, done func(Result, error)) (index, term uint64) {
	if c.Op == fsm.OpenSession {
		c.TTL = r.lasting(c.TTL)
		if r.state.Level() >= fsm.SessionsStay {
			c.Most = r.maxSessions
		}
	}
	refusal := error(nil)
	switch {
	case !r.core.Leads(): // the core rejects it
	case c.Needs() > r.state.Level():
		refusal = ErrLevel
	case c.Grows() && r.diskLow():
		refusal = ErrDiskFull
	}
	if refusal != nil {
		done(Result{}, refusal)
		return 0, 0
	}
	return r.await(r.record.command(c, done), func() (uint64, uint64, error) { return r.core.Propose(c.Encode()) })
}

// Change proposes an atomic membership change. done is called as for Propose, once the final configuration is
// committed. The additional errors are raft.ErrNotReady, *raft.ChangeInFlightError, *raft.LaggingError and
// *confchange.RefusedError; after each of them, the request had no effect.
func (r *Replica) Change(changes []confchange.Change, done func(Result, error)) (index, term uint64) {
	if r.state.Level() >= fsm.ManyTouched {
		changes = confchange.Replace(changes)
	}
	return r.await(r.record.change(changes, done), func() (uint64, uint64, error) { return r.core.ProposeChange(changes) })
}

// maxWaiting limits the number of pending proposals, and separately the number of pending reads. A request can stay
// pending long after its client has given up.
const maxWaiting = 1 << 16

func (r *Replica) await(done func(Result, error), propose func() (index, term uint64, err error)) (index, term uint64) {
	if len(r.proposals) >= maxWaiting {
		done(Result{}, raft.ErrOverloaded)
		return 0, 0
	}
	index, term, err := propose()
	if err != nil {
		done(Result{}, err)
		return 0, 0
	}
	r.proposals[index] = &proposal{term, done, r.proposals[index]}
	return index, term
}

// Transfer starts a leadership transfer; see raft.Raft.Transfer.
func (r *Replica) Transfer(to raft.NodeID) error {
	err := r.core.Transfer(to)
	if err == nil {
		r.record.ordered(to)
	}
	return err
}

// HandOver starts a leadership transfer to the most up-to-date voter; see raft.Raft.HandOver.
func (r *Replica) HandOver() error { return r.core.HandOver() }

// StepDown gives up leadership. It returns a *raft.NotLeaderError if the node is not the leader.
func (r *Replica) StepDown() error { return r.core.StepDown() }

// Read reads a key with the given consistency. done is called once: immediately for a rejection, or from a later
// Process. The errors are *raft.NotLeaderError and raft.ErrOverloaded.
func (r *Replica) Read(key string, how Consistency, done func(Result, error)) {
	if len(r.asked)+len(r.confirmed) >= maxWaiting {
		done(Result{}, raft.ErrOverloaded)
		return
	}
	ask := r.core.ReadIndex
	switch how {
	case Lease:
		ask = r.core.LeaseRead
	case Follower:
		ask = r.core.FollowerReadIndex
	}
	done = r.record.query(key, how, done)
	r.nextRead++
	if err := ask(r.nextRead); err != nil {
		done(Result{}, err)
		return
	}
	r.asked[r.nextRead] = query{key: key, done: done}
}

// Stale reads a key from the local state, which may be out of date. The result's Index is the applied index. An error
// means that the state's table has failed: the node must stop, and the next Process also returns an error.
func (r *Replica) Stale(key string) (Result, error) {
	found, err := r.state.Get(key)
	if err != nil {
		return Result{}, fmt.Errorf("replica: reading the state: %w", err)
	}
	return r.result(found), nil
}

// List returns an ephemeral list from the local state. If it is called from the callback of a Read, the list is at
// least as recent as that read.
func (r *Replica) List(name string) fsm.List { return r.state.List(name) }

// Sessions returns, from the local state, up to most open sessions with IDs above after, including their keys and list
// items.
func (r *Replica) Sessions(after uint64, most int) (page []fsm.Holder, more bool) {
	return r.state.Holders(after, most)
}

// Owner calls fsm.KV.Owner on the local state.
func (r *Replica) Owner(session uint64) (owner string, open bool) { return r.state.Owner(session) }

func (r *Replica) result(res fsm.Result) Result {
	return Result{Result: res, Index: r.state.Applied(), Term: r.core.Term(), Node: r.id}
}

// turnBytes is approximately how much data one Process writes and applies. The rest waits for the next call, so that a
// leader can send heartbeats in between even if the disk or CPU is slow.
const turnBytes = 256 << 10

// Process performs pending work: it persists state, sends messages, applies entries and responds to clients. If it
// leaves work unfinished, TicksUntilWork returns 0. After an error, the node must stop immediately; nothing that
// depends on the failed step has been sent.
func (r *Replica) Process() error {
	if err := r.state.Err(); err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	r.due()
	r.more = false
	for bytes := 0; ; {
		ready, err := r.core.Ready()
		if err != nil {
			return err
		}
		r.record.noticed(nil, "")
		r.noteRole()
		r.noteMembers()
		if !ready.Empty() {
			if err := r.do(&ready); err != nil {
				return err
			}
			r.core.Advance()
			if bytes += dataOf(ready.Entries) + dataOf(ready.Committed); bytes < turnBytes {
				continue
			}
			r.more = true
		}
		r.notifyWatches()
		if r.restoring == nil {
			return r.keepSnapshots()
		}
		if err := r.restoreMore(); err != nil || r.restoring != nil {
			return err
		}
		if err := r.answerReads(nil); err != nil || r.more {
			return err
		}
	}
}

func dataOf(entries []raft.Entry) (bytes int) {
	for i := range entries {
		bytes += len(entries[i].Data)
	}
	return bytes
}

func (r *Replica) do(ready *raft.Ready) error {
	r.send(ready.Early)
	for _, g := range ready.ReceivedChunks {
		if err := r.store.Gather(g); err != nil {
			return fmt.Errorf("replica: storing a snapshot chunk: %w", err)
		}
	}
	hs := ready.HardState
	if ready.Install != nil {
		if err := r.install(*ready.Install, hs); err != nil {
			return err
		}
		hs = nil
	}
	if hs != nil || len(ready.Entries) > 0 {
		if err := r.save(hs, ready.Entries); err != nil {
			return fmt.Errorf("replica: saving term, vote or log: %w", err)
		}
	}
	r.record.kept(ready)
	r.send(ready.Messages)
	r.record.applies(ready.Committed)
	for _, e := range ready.Committed {
		if err := r.apply(e); err != nil {
			return err
		}
	}
	if err := r.state.Commit(); err != nil {
		return fmt.Errorf("replica: committing the state at %d: %w", r.state.Applied(), err)
	}
	return r.answerReads(ready.Reads)
}

// save persists the hard state and entries, which must be durable before any message that depends on them is sent.
func (r *Replica) save(hs *raft.HardState, entries []raft.Entry) error {
	err := r.store.Save(hs, entries)
	r.record.unsaved(err)
	return err
}

func (r *Replica) send(messages []raft.Message) {
	for i := range messages {
		m := &messages[i]
		if m.Type.IsReply() {
			r.bus.Respond(m.From, m.To, *m)
			r.record.sent(m)
			continue
		}
		m.ID = r.bus.Send(m.From, m.To, *m, func(answer raft.Message, err error) {
			if err != nil {
				r.record.unanswered(m, err)
				r.core.Unreachable(*m)
				return
			}
			r.Receive(answer)
		})
		r.record.sent(m)
		// A read waits for its reply or for an error, so its request is never canceled. The reply is valid even if this
		// node's log, which may be far behind, does not list the leader as a member.
		if m.Type != raft.MsgReadIndex {
			r.flights.add(m.ID, m.To)
		}
	}
}

// flights is a ring buffer of recent requests that noteMembers may cancel. Some of them may still be in flight.
type flights struct {
	recent []flight
	next   int // the slot to overwrite next, once recent is full
}

const mostFlights = 512

type flight struct {
	id bus.MessageID
	to raft.NodeID
}

func (f *flights) add(id bus.MessageID, to raft.NodeID) {
	if len(f.recent) < mostFlights {
		f.recent = append(f.recent, flight{id, to})
		return
	}
	f.recent[f.next] = flight{id, to}
	f.next = (f.next + 1) % mostFlights
}

// noteMembers handles a change of configuration. It cancels requests to removed nodes, so that their replies are not
// counted.
func (r *Replica) noteMembers() {
	index := r.core.ConfigurationIndex()
	if index == r.members {
		return
	}
	r.members = index
	before := r.known
	r.known = r.core.Configuration()
	if r.known.Equal(before) {
		return // compaction only moved the configuration into the base
	}
	r.log.Info("configuration", "index", index, "configuration", r.known)
	if r.onMembers != nil {
		r.onMembers(r.known)
	}
	for _, id := range before.Members() {
		if r.known.Contains(id) {
			continue
		}
		for _, f := range r.flights.recent {
			if f.to == id {
				r.bus.Cancel(f.id)
			}
		}
	}
}

func (r *Replica) apply(e raft.Entry) error {
	var result fsm.Result
	var err error
	r.first = cmp.Or(r.first, e.Index)
	if e.Type == raft.EntryCommand {
		result, err = r.state.Apply(e.Index, e.Data)
		r.applied += uint64(len(e.Data))
	} else {
		err = r.state.Skip(e.Index)
	}
	if err != nil {
		return fmt.Errorf("replica: applying entry %d: %w", e.Index, err)
	}
	if r.observer != nil {
		r.observer.Applied(e, result, r.state.Hash())
	}
	joint := false
	if e.Type == raft.EntryConfiguration {
		joint = r.changed(e)
	}
	p := r.proposals[e.Index]
	if p == nil {
		return nil
	}
	delete(r.proposals, e.Index)
	for ; p != nil; p = p.next {
		switch {
		case p.term != e.Term:
			p.done(Result{}, ErrSuperseded)
		case joint:
			r.leaving = append(r.leaving, &proposal{term: p.term, done: p.done})
		default:
			p.done(r.result(result), nil)
		}
	}
	return nil
}

// changed handles a committed configuration, and reports whether it is joint. One that is not joint completes the
// change before it.
func (r *Replica) changed(e raft.Entry) (joint bool) {
	base, err := r.core.BaseAt(e.Index)
	if err == nil && base.Configuration.Joint() {
		return true
	}
	ended := r.leaving
	r.leaving = nil
	for _, p := range ended {
		p.done(r.result(fsm.Result{}), nil)
	}
	return false
}

func (r *Replica) answerReads(answers []raft.ReadState) error {
	for _, a := range answers {
		q := r.asked[a.ID]
		delete(r.asked, a.ID)
		if a.Err != nil {
			q.done(Result{}, a.Err)
			continue
		}
		q.index, q.lease = a.Index, a.Lease
		r.confirmed = append(r.confirmed, q)
	}
	// The queue is not sorted by index, because a follower can receive its read indexes out of order.
	waiting := r.confirmed[:0]
	for _, q := range r.confirmed {
		if q.index > r.state.Applied() {
			waiting = append(waiting, q)
			continue
		}
		result, err := r.Stale(q.key)
		if err != nil {
			return err
		}
		result.Lease = q.lease
		r.record.read(q)
		q.done(result, nil)
	}
	clear(r.confirmed[len(waiting):])
	r.confirmed = waiting
	return nil
}

// keptLeaderships is how many terms of its own leadership Status lists.
const keptLeaderships = 64

// noteRole logs leader changes, and records the terms in which this node was the leader.
func (r *Replica) noteRole() {
	role, leader, term := r.core.Role(), r.core.Leader(), r.core.Term()
	if role == r.role && leader == r.leader && term == r.term {
		return
	}
	led, leads := r.role == raft.Leader, role == raft.Leader
	if led && (!leads || term != r.term) {
		r.leaderships[len(r.leaderships)-1].Over = true
		r.log.Info("no longer leader", "of_term", r.term, "term", term)
	}
	if leads && (!led || term != r.term) {
		r.leaderships = append(r.leaderships, Leadership{Term: term})
		if len(r.leaderships) > keptLeaderships {
			r.leaderships = r.leaderships[1:]
		}
		r.sinceTime = 0
		r.log.Info("became leader", "term", term)
	}
	if !leads && leader != "" {
		r.log.Info("follows", "leader", leader, "term", term)
	}
	r.role, r.leader, r.term = role, leader, term
}

// Status describes the node.
func (r *Replica) Status() Status {
	s := Status{
		Status: r.core.Status(), ConfigurationIndex: r.core.ConfigurationIndex(),
		StateHash: r.state.Hash(), Sessions: r.state.Sessions(), SessionBytes: r.state.SessionBytes(),
		Searches: len(r.searches.listings) + len(r.searches.watches), Keys: r.keys, Level: r.state.Level(),
		Leaderships: slices.Clone(r.leaderships),
	}
	s.Applied = r.state.Applied() // the core's index includes a snapshot that is still being restored
	return s
}
