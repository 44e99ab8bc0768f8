package node

import (
	"hash/crc32"
	"maps"
)

// The operations of a command.
const (
	opWrite  = "write"
	opCAS    = "cas"
	opDelete = "delete"
	opNone   = "none"
)

// command is the content of a log entry.
type command struct {
	ID    string `json:"id"`
	After uint64 `json:"after"` // the applied index of the proposer when it received the request
	Op    string `json:"op"`
	Key   string `json:"key,omitempty"`
	Old   string `json:"old,omitempty"`
	Value string `json:"value,omitempty"`
}

// retryWindow is the number of entries after command.After within which a command is valid. The state remembers
// results for that long, so a command that is proposed several times takes effect once.
const retryWindow = 1000

// state is the replicated state machine.
type state struct {
	Values    map[string]string `json:"values"`
	Results   map[string]result `json:"results"`   // by command ID
	Addresses map[uint64]string `json:"addresses"` // of current and former members
	Hash      uint32            `json:"hash"`      // of all commands
}

// chain adds an encoded command to the hash.
func (s *state) chain(command []byte) { s.Hash = crc32.Update(s.Hash, crc32.IEEETable, command) }

// hash returns a hash of the keys, their values and all commands so far.
func (s *state) hash() uint32 {
	sum := s.Hash
	for key, value := range s.Values {
		sum += crc32.ChecksumIEEE([]byte(key + "=" + value))
	}
	return sum
}

type result struct {
	Index    uint64 `json:"i"`
	Mismatch bool   `json:"m,omitempty"`
}

func newState() *state {
	return &state{Values: map[string]string{}, Results: map[string]result{}, Addresses: map[uint64]string{}}
}

// apply executes the command at an index and returns the error for its client. It recognizes a repetition within
// memory entries, which must be retryWindow for the state to be correct.
func (s *state) apply(c command, index, memory uint64) error {
	if index > c.After+retryWindow {
		return errUnknown
	}
	r, seen := s.Results[c.ID]
	if !seen || index > r.Index+memory {
		value, found := s.Values[c.Key]
		r = result{Index: index, Mismatch: c.Op == opCAS && (!found || value != c.Old)}
		s.Results[c.ID] = r
		switch {
		case c.Op == opDelete:
			delete(s.Values, c.Key)
		case c.Op != opNone && !r.Mismatch:
			s.Values[c.Key] = c.Value
		}
	}
	if r.Mismatch {
		return errMismatch
	}
	return nil
}

// changedBy reports whether executing a command would change a value.
func (s *state) changedBy(c command) bool {
	value, found := s.Values[c.Key]
	if c.Op == opDelete {
		return found
	}
	return value != c.Value && (c.Op == opWrite || c.Op == opCAS && found && value == c.Old)
}

// expire forgets the results that no later entry can need.
func (s *state) expire(applied uint64) {
	maps.DeleteFunc(s.Results, func(_ string, r result) bool { return r.Index+retryWindow < applied })
}
