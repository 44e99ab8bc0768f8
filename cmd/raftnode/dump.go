package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

func newDump() *cobra.Command {
	var dir string
	var state bool
	c := &cobra.Command{
		Use:   "dump --data DIR [--state]",
		Short: "Print a stopped node's stored data as JSON lines",
		Long: `dump verifies a stopped node's stored data and prints it as JSON lines. The first line has the term,
the vote, the base of the log and the snapshots. One line for each log entry follows.

With --state, it prints the state that results from the log instead: one line with the last applied
entry and the state hash, then one for each key in order, and one for each session. Nodes that have
applied the same entries print the same output.

dump does not modify the disk.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags(), "data"); err != nil {
				return err
			}
			if dir == "" {
				return errors.New("--data is required: give the node's data directory")
			}
			print := dump
			if state {
				print = dumpState
			}
			if err := print(cmd.OutOrStdout(), dir); err != nil {
				return failure{err}
			}
			return nil
		},
	}
	c.Flags().StringVar(&dir, "data", "", "the node's data directory")
	c.Flags().BoolVar(&state, "state", false, "print keys and sessions instead of the log")
	return c
}

// dumpedState is the first line of a dump of the log.
type dumpedState struct {
	Term     uint64          `json:"term"`
	Vote     raft.NodeID     `json:"vote"`
	Joined   uint64          `json:"joined,omitempty"`
	Base     dumpedBase      `json:"base"`
	Last     uint64          `json:"last"`               // index of the last entry
	Snapshot *dumpedSnapshot `json:"snapshot,omitempty"` // the latest
	Received *dumpedReceived `json:"received,omitempty"` // progress of a partially received snapshot
}

type dumpedSnapshot struct {
	dumpedBase
	Chunks          uint64 `json:"chunks"`
	ContentChecksum uint32 `json:"content_checksum"`
}

type dumpedReceived struct {
	Snapshot dumpedSnapshot `json:"snapshot"`
	Next     uint64         `json:"next"`     // number of the next chunk
	Checksum uint32         `json:"checksum"` // cumulative checksum of the chunks before Next
}

type dumpedBase struct {
	Index         uint64             `json:"index"`
	Term          uint64             `json:"term"`
	Checksum      uint32             `json:"checksum"`
	Configuration raft.Configuration `json:"configuration"`
}

// dumpedEntry is the line for one log entry.
type dumpedEntry struct {
	Index    uint64         `json:"index"`
	Term     uint64         `json:"term"`
	Type     string         `json:"type"`
	Checksum uint32         `json:"checksum"` // cumulative
	Command  *dumpedCommand `json:"command,omitempty"`
	// Configuration is the entry's raw data, including any fields added by a newer version.
	Configuration json.RawMessage `json:"configuration,omitempty"`
}

// dumpedCommand has the fields that its operation uses.
type dumpedCommand struct {
	Op       string   `json:"op"`
	Key      *string  `json:"key,omitempty"`
	List     *string  `json:"list,omitempty"`
	Expect   *string  `json:"expect,omitempty"`
	Value    *string  `json:"value,omitempty"`
	Session  uint64   `json:"session,omitempty"`
	Sessions []uint64 `json:"sessions,omitempty"`
	Sequence uint64   `json:"sequence,omitempty"`
	Acked    uint64   `json:"acked,omitempty"`
	TTL      *uint64  `json:"ttl_ms,omitempty"`
	Most     uint64   `json:"most,omitempty"` // limit on open sessions
	Now      *uint64  `json:"now_ms,omitempty"`
	Level    *uint64  `json:"level,omitempty"`
}

// batchBytes is how much of a log is read at once.
const batchBytes = 1 << 20

// openStopped opens the store of a stopped node, read-only.
func openStopped(dir string) (store.Pebble, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	return store.OpenPebble(dir, nil, nil, store.ReadOnly)
}

func jsonLines(w io.Writer) *json.Encoder {
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)
	return lines
}

func dump(w io.Writer, dir string) (err error) {
	s, err := openStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	state, err := s.Load()
	if err != nil {
		return err
	}
	lines := jsonLines(w)
	if err := lines.Encode(describeState(state)); err != nil {
		return err
	}
	for next := state.Base.Index + 1; next <= state.Last; {
		entries, err := s.Entries(next, state.Last+1, batchBytes)
		if err != nil {
			return err
		}
		for _, e := range entries {
			line, err := describe(e)
			if err != nil {
				return err
			}
			if err := lines.Encode(line); err != nil {
				return err
			}
		}
		next += uint64(len(entries))
	}
	return nil
}

func describeState(s raft.State) dumpedState {
	d := dumpedState{
		Term: s.HardState.Term, Vote: s.HardState.Vote, Joined: s.HardState.Joined, Base: dumpedBase(s.Base), Last: s.Last,
	}
	if s.Snapshot.Index > 0 {
		latest := describeSnapshot(s.Snapshot)
		d.Snapshot = &latest
	}
	if s.Received.Snapshot.Index > 0 {
		d.Received = &dumpedReceived{describeSnapshot(s.Received.Snapshot), s.Received.Next, s.Received.Checksum}
	}
	return d
}

func describeSnapshot(s raft.Snapshot) dumpedSnapshot {
	return dumpedSnapshot{dumpedBase(s.Base), s.Chunks, s.ContentChecksum}
}

func describe(e raft.Entry) (dumpedEntry, error) {
	line := dumpedEntry{Index: e.Index, Term: e.Term, Checksum: e.Checksum}
	switch e.Type {
	case raft.EntryNoOp:
		line.Type = "no-op"
		return line, nil
	case raft.EntryConfiguration:
		line.Type, line.Configuration = "configuration", e.Data
		if !json.Valid(e.Data) {
			return dumpedEntry{}, fmt.Errorf("entry %d: the configuration is not valid JSON", e.Index)
		}
		return line, nil
	}
	c, err := fsm.Decode(e.Data)
	if err != nil {
		return dumpedEntry{}, fmt.Errorf("entry %d: %w", e.Index, err)
	}
	line.Type = "command"
	d := &dumpedCommand{Session: c.Session, Sequence: c.Sequence, Acked: c.Acked}
	switch c.Op {
	case fsm.Write:
		d.Op, d.Key, d.Value = "write", &c.Key, &c.Value
	case fsm.CAS:
		d.Op, d.Key, d.Expect, d.Value = "cas", &c.Key, &c.Expect, &c.Value
	case fsm.Delete:
		d.Op, d.Key = "delete", &c.Key
	case fsm.Enlist:
		d.Op, d.List, d.Value = "enlist", &c.Key, &c.Value
	case fsm.Delist:
		d.Op, d.List = "delist", &c.Key
	case fsm.OpenSession:
		d.Op, d.TTL, d.Most = "open-session", &c.TTL, c.Most
	case fsm.Raise:
		d.Op, d.Level = "raise", &c.Level
	case fsm.CloseSession:
		d.Op = "close-session"
	case fsm.Clock:
		d.Op, d.Now = "clock", &c.Now
	case fsm.Transact:
		d.Op = "transact"
	case fsm.Touch:
		d.Op = "touch"
	case fsm.TouchAll:
		d.Op = "touch-all"
		if d.Sessions, err = fsm.DecodeSessions(c.Value); err != nil {
			return dumpedEntry{}, fmt.Errorf("entry %d: %w", e.Index, err)
		}
	}
	line.Command = d
	return line, nil
}
