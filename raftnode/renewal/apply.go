package renewal

import (
	"errors"

	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// errStuck means that the only member of a cluster failed to become the leader.
var errStuck = errors.New("renewal: the node did not elect itself")

// applyAll runs the only member of a cluster until it has committed and applied its whole log, and returns a snapshot
// of the resulting state.
func applyAll(s store.Store, table fsm.Table, c raft.Configuration) (snapshot raft.Snapshot, err error) {
	const electionTicks = 2 // let little time pass, so that sessions do not expire
	r, err := replica.New(replica.Config{
		ID: c.Voters[0], Store: s, State: table, Bus: nobody{}, Raft: raft.Config{ElectionTicks: electionTicks},
	})
	if err != nil {
		return snapshot, err
	}
	for ticks := 0; !r.Core().Leads(); ticks++ {
		if ticks > 2*electionTicks {
			return snapshot, errStuck
		}
		r.Tick()
		if err := r.Process(); err != nil {
			return snapshot, err
		}
	}
	for r.Status().Applied < r.Core().LastIndex() {
		if err := r.Process(); err != nil {
			return snapshot, err
		}
	}
	if err := r.TakeSnapshot(); err != nil {
		return snapshot, err
	}
	for r.Core().LatestSnapshot().Index < r.Status().Applied {
		if err := r.Process(); err != nil {
			return snapshot, err
		}
	}
	return r.Core().LatestSnapshot(), nil
}

// nobody is the bus of a node that has no peers.
type nobody struct{}

func (nobody) Send(_, _ raft.NodeID, _ raft.Message, _ func(raft.Message, error)) bus.MessageID {
	return 0
}
func (nobody) Respond(_, _ raft.NodeID, _ raft.Message) {}
func (nobody) Cancel(bus.MessageID)                     {}
