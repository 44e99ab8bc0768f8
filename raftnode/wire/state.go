package wire

import (
	"unicode/utf8"

	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// HardState is the encoding of a raft.HardState.
var HardState = record.Of(func(c *record.Coder, hs *raft.HardState) {
	record.Int(c, 1, &hs.Term)
	record.Text(c, 2, &hs.Vote)
	record.Int(c, 3, &hs.Joined)
}, func(hs raft.HardState) error {
	if err := believable("term", hs.Term); err != nil {
		return err
	}
	if err := believable("join index", hs.Joined); err != nil {
		return err
	}
	if hs.Vote == "" {
		return nil
	}
	if hs.Term == 0 {
		return malformed("a vote for %q without a term", hs.Vote)
	}
	return checkNodeID("vote", hs.Vote)
})

// Base is the encoding of a raft.Base. The configuration is empty for a node that has not learned one yet.
var Base = record.Of(func(c *record.Coder, b *raft.Base) {
	record.Int(c, 1, &b.Index)
	record.Int(c, 2, &b.Term)
	record.Fixed(c, 3, &b.Checksum)
	configuration.In(c, 4, &b.Configuration, true)
}, func(b raft.Base) error {
	if err := believable("base index", b.Index); err != nil {
		return err
	}
	if err := believable("base term", b.Term); err != nil {
		return err
	}
	if (b.Index == 0) != (b.Term == 0) {
		return malformed("base at index %d has term %d", b.Index, b.Term)
	}
	return configuration.Check(b.Configuration)
})

var configuration = record.Of(func(c *record.Coder, m *raft.Configuration) {
	record.Texts(c, 1, &m.Voters)
	record.Texts(c, 2, &m.Outgoing)
	record.Texts(c, 3, &m.Learners)
	record.Texts(c, 4, &m.LearnersNext)
	record.Texts(c, 5, &m.Promote)
	record.Texts(c, 6, &m.ReadOnly)
	record.Map(c, 7, &m.Addresses)
	record.Int(c, 8, &m.Cluster)
	record.Texts(c, 9, &m.Retire)
}, func(m raft.Configuration) error {
	for _, id := range m.Members() {
		if err := checkNodeID("member", id); err != nil {
			return err
		}
	}
	if err := m.Validate(); err != nil {
		return malformed("%v", err)
	}
	for id, place := range m.Addresses {
		if !utf8.ValidString(place) {
			return malformed("the address of %s is not UTF-8", id)
		}
	}
	return nil
})

func checkNodeID(what string, id raft.NodeID) error {
	switch {
	case id == "":
		return malformed("%s is missing", what)
	case len(id) > MaxNodeID:
		return malformed("%s is %d bytes long, but the limit is %d", what, len(id), MaxNodeID)
	case !utf8.ValidString(string(id)):
		return malformed("%s %q is not UTF-8", what, id)
	}
	return nil
}
