package main

import (
	"errors"
	"io"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
)

// dumpedTable is the first line of a dump of the state.
type dumpedTable struct {
	Applied  uint64 `json:"applied"`        // index of the last applied entry
	Hash     string `json:"state_hash_hex"` // as in the node's status
	Time     uint64 `json:"now_ms"`         // log time
	Sessions int    `json:"sessions"`
}

type dumpedSession struct {
	Session  uint64         `json:"session"`
	TTL      uint64         `json:"ttl_ms"`
	LastUsed uint64         `json:"last_used_ms"` // in log time
	Acked    uint64         `json:"acked"`        // the results up to this sequence number have been discarded
	Answers  []dumpedAnswer `json:"answers"`
	Items    []api.HeldItem `json:"items,omitempty"`
	Rights   string         `json:"rights,omitempty"` // permissions needed to use the session, if it has an owner
}

type dumpedAnswer struct {
	Sequence uint64 `json:"sequence"`
	Outcome  string `json:"outcome"`
	Value    string `json:"value,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
}

// outcomes maps the possible results of a session's command to their API names.
var outcomes = map[fsm.Code]string{fsm.OK: "ok", fsm.NotFound: "key_not_found", fsm.Mismatch: "cas_mismatch",
	fsm.Full: "session_full", fsm.TooMuch: "too_large", fsm.NoSession: "no_session"}

// dumpState prints the content of a node's state machine. It may be behind the log and the snapshot, in which case the
// next start applies the rest.
func dumpState(w io.Writer, dir string) (err error) {
	s, err := openStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if _, err := s.Load(); err != nil {
		return err
	}
	table, err := s.State()
	if err != nil {
		return err
	}
	state, err := fsm.Open(table)
	if err != nil {
		return err
	}
	lines := jsonLines(w)
	if err := lines.Encode(dumpedTable{state.Applied(), fsm.HashText(state.Hash()), state.Time(),
		state.Sessions()}); err != nil {
		return err
	}
	contents, err := state.Snapshot()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, contents.Close()) }()
	return contents.Read(func(c fsm.Cell) error {
		return lines.Encode(api.KeyValue(c))
	}, func(c fsm.Session) error {
		line := dumpedSession{Session: c.ID, TTL: c.TTL, LastUsed: c.LastUsed, Acked: c.Forgotten, Answers: []dumpedAnswer{},
			Rights: c.Owner}
		for _, a := range c.Answers {
			line.Answers = append(line.Answers, dumpedAnswer{a.Sequence, outcomes[a.Code], a.Value, a.Revision})
		}
		for _, i := range c.Items {
			line.Items = append(line.Items, api.HeldItem(i))
		}
		return lines.Encode(line)
	})
}
