package raft

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"coup/raftnode/raft/quorum"
)

// Config configures a core. ID and Storage are required; the other fields have defaults.
type Config struct {
	ID      NodeID
	Storage Storage
	// Applied is the index of the last entry that the driver's durable state already contains, or 0 if the state is
	// rebuilt at startup. Ready returns only later entries. It must not exceed the log's last index. If the driver's
	// state is older than the latest snapshot, the driver must restore that snapshot first.
	Applied uint64
	// RestoresInSteps declares that the driver restores snapshots incrementally. Ready then withholds committed entries
	// until the driver calls Restored, both after a snapshot is installed and at startup if Applied is behind the
	// latest snapshot.
	RestoresInSteps bool
	// Seed seeds all randomness. Give each node of a cluster a different seed, or their elections will tie.
	Seed uint64
	// ElectionTicks is the election timeout. A follower that does not hear from a leader campaigns after a timeout
	// chosen at random, each time, from [ElectionTicks, 2*ElectionTicks). Default DefaultElectionTicks.
	ElectionTicks int
	// HeartbeatTicks is the interval between a leader's heartbeats, and must be less than ElectionTicks. Default 1.
	// After restAfter election timeouts without other traffic, an idle leader slows down to one heartbeat every
	// ElectionTicks/2 ticks, if that is longer.
	HeartbeatTicks int
	// MaxMessageBytes limits the entry data in one append. An append always has room for one entry. Default 1 MiB.
	MaxMessageBytes int
	// MaxInFlight limits the number of unacknowledged appends to one peer. Default 64.
	MaxInFlight int
	// MaxInFlightBytes limits the data in unacknowledged appends to one peer; the last append may exceed the limit. A
	// busy peer can hold several copies of that data in memory. Default 4 MiB.
	MaxInFlightBytes int
	// MaxUncommittedBytes limits the data in uncommitted entries. Beyond it, commands are rejected with ErrOverloaded.
	// Default 64 MiB.
	MaxUncommittedBytes int
	// MaxCommittedBytes limits the data of the committed entries in one Ready. A Ready always has room for one entry.
	// Default 1 MiB.
	MaxCommittedBytes int
	// PromotionLag is how many entries a learner may be behind and still be promoted. Default 64.
	PromotionLag int
	// LeaseDrift enables lease reads. It is the maximum difference between the clock rates of any two nodes, as a
	// percentage from 1 to 50, and must be the same on all nodes. Zero disables leases. With leases, the driver must
	// report all elapsed time through Tick before any other input, even after the process was suspended.
	LeaseDrift int
	// MaxLeaderTicks limits how long a node stays leader. Zero means no limit.
	MaxLeaderTicks int
	// AtMaxLeaderTicks is what a leader does after MaxLeaderTicks. Default StepDown.
	AtMaxLeaderTicks AtMaxLeaderTicks
	// SnapshotGraceTicks is how much longer than MaxLeaderTicks a leader may stay while it sends a snapshot. Its
	// successor would usually have to start over, so a large snapshot might never arrive.
	SnapshotGraceTicks int
	// Upstreams lists the nodes that a read-only peer fetches from until it has a configuration. Leave it empty for all
	// other nodes.
	Upstreams []NodeID
}

// DefaultElectionTicks is the default for Config.ElectionTicks.
const DefaultElectionTicks = 10

// AtMaxLeaderTicks is what a leader does after MaxLeaderTicks.
type AtMaxLeaderTicks uint8

// The ways to end a leadership.
const (
	StepDown AtMaxLeaderTicks = iota // transfer leadership, or step down if no voter can take over
	Exit                             // stop the node with ErrLeadershipOver
)

func (c Config) withDefaults() (Config, error) {
	for _, d := range []struct {
		field *int
		value int
	}{
		{&c.ElectionTicks, DefaultElectionTicks}, {&c.HeartbeatTicks, 1}, {&c.MaxMessageBytes, 1 << 20},
		{&c.MaxInFlight, 64}, {&c.MaxInFlightBytes, 4 << 20}, {&c.MaxUncommittedBytes, 64 << 20},
		{&c.MaxCommittedBytes, 1 << 20},
		{&c.PromotionLag, 64},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
		if *d.field < 0 {
			return c, errors.New("raft: negative setting")
		}
	}
	switch {
	case c.LeaseDrift < 0 || c.LeaseDrift > 50:
		return c, fmt.Errorf("raft: a lease drift of %d percent is not from 0 to 50", c.LeaseDrift)
	case c.MaxLeaderTicks < 0:
		return c, errors.New("raft: negative setting")
	case c.ID == "":
		return c, errors.New("raft: no ID")
	case c.Storage == nil:
		return c, errors.New("raft: no storage")
	case c.HeartbeatTicks >= c.ElectionTicks:
		return c, fmt.Errorf("raft: %d heartbeat ticks are not less than %d election ticks",
			c.HeartbeatTicks, c.ElectionTicks)
	}
	return c, nil
}

// Raft is the consensus core of one node. It is not safe for concurrent use.
type Raft struct {
	config Config
	random *rand.Rand
	log    log
	// configurations holds the base's configuration followed by those in the log, oldest first. The last one is active,
	// whether or not it is committed.
	configurations []configurationAt

	term   uint64
	vote   NodeID
	joined uint64    // see HardState
	saved  HardState // the durable values of term, vote and joined
	role   Role
	leader NodeID // leader of the current term; empty if unknown

	now              uint64 // ticks since the start
	heardLeader      uint64 // tick of the last message from a leader of any term; 0 at startup
	electionElapsed  int    // ticks since the last leader contact, campaign or quorum check
	timeout          int    // electionElapsed at which to campaign
	heartbeatElapsed int    // leader: ticks since the last heartbeat
	busy             uint64 // leader: tick of its last traffic other than heartbeats
	votes            map[NodeID]bool
	peers            peers // leader: the nodes that it replicates to, excluding itself

	uncommitted   int    // leader: bytes of data in uncommitted entries of its term
	trimmed       int    // leader: the part of uncommitted that the log no longer holds in memory
	reads         []read // leader: pending reads, in order of arrival
	readRound     uint64 // leader: latest heartbeat round; follower: number of its latest ReadIndex request
	termCommitted bool   // leader: an entry of its term is committed
	lease         lease
	asked         []followerRead // follower: reads waiting for a read index from the leader
	ticksAsLeader int            // leader: ticks since its election
	transfer      transfer

	applyPaused   bool     // Ready returns no committed entries: the driver is restoring a snapshot
	snapshot      Snapshot // the latest snapshot
	received      Received // the snapshot being received from the leader or upstream
	receivedFrom  NodeID
	upstreamState upstreamState // used only by a read-only peer

	receivedChunks []ReceivedChunk
	install        *Snapshot
	early          []Message
	messages       []Message
	answers        []ReadState
	failure        error // the first fatal error; never cleared
	lastReady      lastReady
}

// configurationAt is a configuration with its log index and cached derived values.
type configurationAt struct {
	index uint64 // index of its entry, or of the base
	Configuration
	quorum     quorum.Joint
	replicated []NodeID // sorted
}

func at(index uint64, c Configuration) configurationAt {
	return configurationAt{index, c, c.Quorum(), c.Replicated()}
}

// New creates a core from the state in c.Storage.
func New(c Config) (*Raft, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	s, err := c.Storage.Load()
	if err != nil {
		return nil, fmt.Errorf("raft: loading the log: %w", err)
	}
	if c.Applied > s.Last {
		return nil, fmt.Errorf("raft: entries up to %d were applied, but the log ends at %d", c.Applied, s.Last)
	}
	r := &Raft{
		config:         c,
		random:         rand.New(rand.NewPCG(c.Seed, 0x636f7570)),
		log:            newLog(c.Storage, s, c.Applied),
		term:           s.HardState.Term,
		vote:           s.HardState.Vote,
		saved:          s.HardState,
		joined:         s.HardState.Joined,
		configurations: []configurationAt{at(s.Base.Index, s.Base.Configuration)},
		snapshot:       s.Snapshot,
		received:       s.Received,
	}
	if err := r.learnConfigurations(s.Configurations); err != nil {
		return nil, err
	}
	r.becomeFollower(r.term, "")
	r.applyPaused = c.RestoresInSteps && c.Applied < s.Snapshot.Index
	return r, nil
}

// Configuration returns the active configuration, which is the latest in the log, whether or not it is committed.
func (r *Raft) Configuration() Configuration { return r.inForce().Configuration }

func (r *Raft) inForce() *configurationAt { return &r.configurations[len(r.configurations)-1] }

func (r *Raft) quorum() quorum.Joint { return r.inForce().quorum }

// learnConfigurations activates the configurations among entries. A configuration takes effect as soon as it is
// appended (thesis, 4.1).
func (r *Raft) learnConfigurations(entries []Entry) error {
	for i := range entries {
		e := &entries[i]
		if e.Type != EntryConfiguration {
			continue
		}
		c, err := decodeConfiguration(e)
		if err != nil {
			return err
		}
		r.configurations = append(r.configurations, at(e.Index, c))
		r.updatePeers(e.Index)
	}
	return nil
}

// append adds entries to the log, replacing any existing entries from the first one's index on.
func (r *Raft) append(entries ...Entry) error {
	if err := r.log.append(entries); err != nil {
		return err
	}
	// Roll back configurations whose entries were overwritten. The base's configuration always stays.
	for n := len(r.configurations); n > 1 && r.configurations[n-1].index >= entries[0].Index; n-- {
		r.configurations = r.configurations[:n-1]
	}
	return r.learnConfigurations(entries)
}

// fail stops the core: the next Ready returns err.
func (r *Raft) fail(err error) {
	if err != nil && r.failure == nil {
		r.failure = err
	}
}

// Tick advances time by one tick and fires any timeouts.
func (r *Raft) Tick() {
	r.Pass(1)
	r.Due()
}

// Pass advances time without firing timeouts. A driver that was busy should then deliver the messages that arrived in
// the meantime, before it calls Due, so that a peer whose messages are queued is not considered silent.
func (r *Raft) Pass(ticks int) {
	r.now += uint64(ticks)
	r.electionElapsed += ticks
	r.heartbeatElapsed += ticks
	r.ticksAsLeader += ticks
	r.transfer.ticks += ticks
	if r.isReadOnly() {
		r.upstreamState.idle += ticks
		r.upstreamState.silence += ticks
	}
}

// Due fires the timeouts that expired during Pass. The node may campaign, step down or send heartbeats.
func (r *Raft) Due() {
	switch {
	case r.role == Leader:
		r.tickLeader()
	case r.isReadOnly():
		r.tickReadOnly()
	case r.electionElapsed >= r.timeout && r.mayCampaign():
		r.campaign(PreCandidate, false)
	}
}

// Step processes one message from a peer. An error means that the message was invalid and has been ignored.
func (r *Raft) Step(m Message) error {
	if m.To != r.config.ID || m.From == "" || m.From == r.config.ID {
		return fmt.Errorf("raft: %s got a message from %q to %q", r.config.ID, m.From, m.To)
	}
	switch m.Type {
	case MsgFetch:
		// Skip the term check: a committed entry stays committed in every term.
		return r.stepFetch(m)
	case MsgFetchReply:
		if m.Term > r.term {
			r.becomeFollower(m.Term, "")
		}
		return r.stepFetchReply(m)
	}
	if m.Term < r.term {
		if !m.Type.IsReply() {
			r.reply(m, Message{Reject: true})
		}
		return nil
	}
	if m.Term > r.term && !r.staysInTerm(m) {
		r.becomeFollower(m.Term, "")
	}
	switch m.Type {
	case MsgPreVote, MsgVote:
		r.stepVoteRequest(m)
	case MsgPreVoteReply, MsgVoteReply:
		r.stepVoteReply(m)
	case MsgAppend:
		return r.stepAppend(m)
	case MsgAppendReply:
		return r.stepAppendReply(m)
	case MsgHeartbeat:
		return r.stepHeartbeat(m)
	case MsgHeartbeatReply:
		r.stepHeartbeatReply(m)
	case MsgSnapshot:
		return r.stepSnapshot(m)
	case MsgSnapshotReply:
		r.stepSnapshotReply(m)
	case MsgTimeoutNow:
		r.stepTimeoutNow(m)
	case MsgTimeoutNowReply:
	case MsgReadIndex:
		r.stepReadIndex(m)
	case MsgReadIndexReply:
		r.stepReadIndexReply(m)
	default:
		return fmt.Errorf("raft: message of unknown type %d", m.Type)
	}
	return nil
}

// mayCampaign reports whether this node may request votes. It must be a voter, or have been removed by a configuration
// that may not be committed yet; in that case its log may be the only one that can win (thesis, 4.2.2). A node that
// rejoined with an empty disk must not campaign until its log reaches joined, because older entries may still list it
// as a voter.
func (r *Raft) mayCampaign() bool {
	now, n := r.inForce(), len(r.configurations)
	if r.log.last() < r.joined {
		return false
	}
	return now.IsVoter(r.config.ID) ||
		now.index > r.log.commit && n > 1 && r.configurations[n-2].IsVoter(r.config.ID)
}

// staysInTerm reports whether this node keeps its term although m has a higher one. Pre-vote requests and granted
// pre-votes never change the term, and a node that has recently heard from its leader ignores vote requests (thesis,
// 4.2.3).
func (r *Raft) staysInTerm(m Message) bool {
	switch m.Type {
	case MsgPreVote:
		return true
	case MsgPreVoteReply:
		return !m.Reject
	case MsgVote:
		return r.hearsLeader() && !m.Transfer
	}
	return false
}

// reply queues a response to m, to be sent once all preceding state is durable. It fills in the type, addresses, ID,
// read round and epoch, and also the term if that is zero.
func (r *Raft) reply(m Message, answer Message) {
	answer.Type, answer.From, answer.To, answer.ID = m.Type+1, r.config.ID, m.From, m.ID
	answer.ReadRound, answer.Epoch = m.ReadRound, m.Epoch
	if answer.Term == 0 {
		answer.Term = r.term
	}
	r.messages = append(room(r.messages), answer)
}

// room returns messages with spare capacity. Most Ready batches hold few messages, so they share one backing array
// instead of allocating one each.
func room(messages []Message) []Message {
	if len(messages) == cap(messages) {
		return slices.Grow(messages, 16)
	}
	return messages
}

// Ready returns the pending work; see the Ready type. If there is none, the result's Empty method returns true. After
// an error, the node must stop immediately without doing any more work.
func (r *Raft) Ready() (Ready, error) {
	if r.role == Leader {
		r.manageMembers()
	}
	if r.role == Leader {
		r.beginReadRound()
		r.replicate()
		r.finishTransfer()
	}
	if r.failure != nil {
		return Ready{}, r.failure
	}
	ready := Ready{
		ReceivedChunks: r.receivedChunks, Install: r.install,
		Entries: r.log.unstable(), Early: slices.Clip(r.early), Messages: slices.Clip(r.messages), Reads: r.answers,
	}
	if hs := (HardState{r.term, r.vote, r.joined}); hs != r.saved {
		ready.HardState = new(hs)
		// No message may carry a term that is not durable yet.
		ready.Messages, ready.Early = append(ready.Early, ready.Messages...), nil
	}
	r.applyPaused = r.applyPaused || r.config.RestoresInSteps && r.install != nil
	if !r.applyPaused {
		committed, err := r.log.slice(r.log.applied+1, r.log.commit+1, r.config.MaxCommittedBytes)
		if err != nil {
			r.fail(err)
			return Ready{}, err
		}
		ready.Committed = committed
	}
	// The returned slices are never modified: later messages are appended behind them.
	r.early, r.messages, r.answers = r.early[len(r.early):], r.messages[len(r.messages):], nil
	r.receivedChunks, r.install = nil, nil
	r.lastReady = lastReady{state: ready.HardState, out: true}
	if n := len(ready.Entries); n > 0 {
		r.lastReady.durable = ready.Entries[n-1].Index
	}
	if n := len(ready.Committed); n > 0 {
		r.lastReady.applied = ready.Committed[n-1].Index
	}
	return ready, nil
}

// lastReady holds the information about the last Ready that Advance needs.
type lastReady struct {
	out              bool // a Ready is outstanding
	state            *HardState
	durable, applied uint64 // 0 if unchanged
}

// Empty reports whether there is nothing to do.
func (rd Ready) Empty() bool {
	return rd.HardState == nil && rd.Install == nil && len(rd.ReceivedChunks) == 0 && len(rd.Entries) == 0 &&
		len(rd.Early) == 0 && len(rd.Messages) == 0 &&
		len(rd.Committed) == 0 && len(rd.Reads) == 0
}

// Restored tells the core that the driver has restored the most recently installed snapshot; see
// Config.RestoresInSteps.
func (r *Raft) Restored() { r.applyPaused = false }

// Advance tells the core that the driver has completed all work in the last Ready.
func (r *Raft) Advance() {
	done := r.lastReady
	if !done.out {
		panic("raft: Advance without Ready")
	}
	r.lastReady = lastReady{}
	if done.state != nil {
		r.saved = *done.state
	}
	if done.durable > 0 {
		r.log.durable = done.durable
	}
	if done.applied > 0 {
		r.log.applied = done.applied
	}
	forgotten := r.log.trim()
	if r.role == Leader {
		r.trimmed += r.beyondCommit(forgotten)
		r.advanceCommit()
	}
}
