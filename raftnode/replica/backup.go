package replica

import (
	"fmt"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// A Backup is a view of the state at one log index, which can be read while the replica keeps running. Use it only from
// the replica's goroutine.
type Backup struct {
	Base  raft.Base // the last entry that it covers, and the configuration at that entry
	state *fsm.Snapshot
}

// Backup starts a backup of the applied state. The caller must close it. It returns ErrMembersUnknown if the node has
// not applied a configuration yet.
func (r *Replica) Backup() (*Backup, error) {
	base, err := r.core.BaseAt(r.state.Applied())
	if err != nil {
		return nil, fmt.Errorf("replica: beginning a backup: %w", err)
	}
	if len(base.Configuration.Voters) == 0 {
		return nil, ErrMembersUnknown
	}
	state, err := r.state.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("replica: beginning a backup: %w", err)
	}
	return &Backup{Base: base, state: state}, nil
}

// Next returns the next chunk of about size bytes, and whether it is the last. The data is valid until the next call.
// Next returns empty chunks at first, while it counts the keys.
func (b *Backup) Next(size int) (data []byte, done bool, err error) {
	if counted, err := b.state.Count(4 * size); err != nil || !counted {
		return nil, false, err
	}
	return b.state.Next(size)
}

// Close ends the backup.
func (b *Backup) Close() error { return b.state.Close() }
