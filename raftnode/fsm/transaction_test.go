package fsm

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// transactions generates arbitrary transactions over a few keys.
func transactions() *rapid.Generator[Transaction] {
	key := rapid.SampledFrom([]string{"a", "a/1", "a/2", "a/3", "b", "b/1", "\xff"})
	action := rapid.Custom(func(t *rapid.T) Action {
		a := Action{Do: rapid.SampledFrom([]Do{Get, Put, Put, Remove, RemoveSpan}).Draw(t, "do")}
		switch a.Do {
		case RemoveSpan:
			a.Span = Span{key.Draw(t, "from"), rapid.OneOf(key, rapid.Just("")).Draw(t, "to")}
			a.Limit = rapid.Uint64Range(0, 3).Draw(t, "limit")
		case Put:
			a.Value = rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "value")
			fallthrough
		default:
			a.Key = key.Draw(t, "key")
		}
		return a
	})
	return rapid.Custom(func(t *rapid.T) Transaction {
		actions := rapid.SliceOfN(action, 0, 5)
		return Transaction{
			If: rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Compare {
				c := Compare{Key: key.Draw(t, "key"), What: rapid.SampledFrom([]What{RevisionIs, ValueIs, Exists}).Draw(t, "what")}
				switch c.What {
				case RevisionIs:
					c.Revision = rapid.Uint64Range(0, 4).Draw(t, "revision")
				case ValueIs:
					c.Value = rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "value")
				}
				return c
			}), 0, 2).Draw(t, "if"),
			Then: actions.Draw(t, "then"), Else: actions.Draw(t, "else"),
		}
	})
}

func TestTransactionRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := transactions().Draw(t, "transaction")
		c := Command{Op: Transact, Value: want.Encode(), Session: rapid.Uint64Range(0, 3).Draw(t, "session")}
		data := c.Encode()
		got, err := Decode(data)
		require.NoError(t, err)
		require.Equal(t, want.Encode(), got.transaction.Encode())
		require.Equal(t, data, got.Encode())
		for n := range data {
			_, err := Decode(data[:n])
			require.ErrorIs(t, err, ErrDamaged)
		}
	})
}

// plain is a state that executes transactions in the simplest way: on a copy.
type plain map[string]cell

func (p plain) apply(index uint64, t Transaction) (plain, Outcome) {
	held := true
	for _, c := range t.If {
		now, found := p[c.Key]
		held = held && (c.What != RevisionIs || now.revision == c.Revision) && (c.What == RevisionIs || found) &&
			(c.What != ValueIs || now.value == c.Value)
	}
	actions := t.Else
	if held {
		actions = t.Then
	}
	next, outcome := maps.Clone(p), Outcome{Held: held}
	for _, a := range actions {
		done := Done{Do: a.Do, Key: a.Key}
		switch now, found := next[a.Key]; a.Do {
		case Get:
			done.Value, done.Revision = now.value, now.revision
		case Put:
			next[a.Key], done.Revision = cell{a.Value, index}, index
		case Remove:
			if found {
				done.Removed = 1
			}
			delete(next, a.Key)
		case RemoveSpan:
			for _, key := range slices.Sorted(maps.Keys(next)) {
				if !a.Span.Contains(key) {
					continue
				}
				if a.Limit > 0 && done.Removed == a.Limit {
					done.More = true
					break
				}
				delete(next, key)
				done.Removed++
			}
		}
		outcome.Actions = append(outcome.Actions, done)
	}
	return next, outcome
}

func listed(t require.TestingT, s *KV, span Span, pages int) (all []Cell) {
	l, err := s.Listing(span)
	require.NoError(t, err)
	for after := ""; ; {
		p, err := l.Page(after, pages, 1<<20)
		require.NoError(t, err)
		back, err := DecodePage(p.Encode())
		require.NoError(t, err)
		require.Equal(t, p, back)
		all = append(all, p.Cells...)
		if !p.More {
			require.NoError(t, l.Close())
			return all
		}
		after = all[len(all)-1].Key
	}
}

// An in-memory state and a table-backed state must match the simple model in their effects, results and listings, at
// any page size. Their recorded changes must transform one state into the next.
func TestTransactionsAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		inMemory, inTable, want := NewKV(), opened(t, &shelf{}), plain{}
		watched, revision := map[string]Cell{}, uint64(0)
		for index := uint64(1); index <= uint64(rapid.IntRange(1, 12).Draw(t, "entries")); index++ {
			tx := transactions().Draw(t, "transaction")
			data := Command{Op: Transact, Value: tx.Encode()}.Encode()
			var outcome Outcome
			want, outcome = want.apply(index, tx)
			for _, s := range []*KV{inMemory, inTable} {
				r, err := s.Apply(index, data)
				require.NoError(t, err)
				got, err := DecodeOutcome(r.Value)
				require.NoError(t, err)
				require.Equal(t, outcome, got)
			}
			require.Equal(t, inMemory.Hash(), inTable.Hash())
			if rapid.Bool().Draw(t, "commit") {
				require.NoError(t, inTable.Commit())
			}
			if rapid.Bool().Draw(t, "watch") {
				events, kept := inTable.Since(Span{}, revision, 1<<20)
				require.True(t, kept)
				back, err := DecodeEvents(events.Encode())
				require.NoError(t, err)
				require.Equal(t, events, back)
				for _, e := range events.Events {
					require.Greater(t, e.Revision, revision)
					delete(watched, e.Key)
					if !e.Deleted {
						watched[e.Key] = e.Cell
					}
				}
				revision = events.Revision
				require.Equal(t, len(want), len(watched))
				for key, c := range want {
					require.Equal(t, Cell{key, c.value, c.revision}, watched[key])
				}
			}
		}
		require.NoError(t, inTable.Commit())
		span := Span{rapid.SampledFrom([]string{"", "a", "a/2"}).Draw(t, "from"),
			rapid.SampledFrom([]string{"", "a", "a/3", "b"}).Draw(t, "to")}
		var cells []Cell
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if span.Contains(key) {
				cells = append(cells, Cell{key, want[key].value, want[key].revision})
			}
		}
		size := rapid.IntRange(1, 4).Draw(t, "page")
		require.Equal(t, cells, listed(t, inMemory, span, size))
		require.Equal(t, cells, listed(t, inTable, span, size))
	})
}

func transact(m *machine, tx Transaction) Result {
	return m.apply(Command{Op: Transact, Value: tx.Encode()})
}

// Catches a transaction that is partially applied.
func TestARefusedTransactionChangesNothing(t *testing.T) {
	m := newMachine(t)
	large := strings.Repeat("x", MaxOutcomeBytes/2+1)
	transact(m, Transaction{Then: []Action{{Do: Put, Key: "a", Value: large}, {Do: Put, Key: "b", Value: large}}})
	r := transact(m, Transaction{Then: []Action{{Do: Put, Key: "c"}, {Do: Get, Key: "a"}, {Do: Get, Key: "b"}}})
	require.Equal(t, TooMuch, r.Code)
	r = transact(m, Transaction{Then: []Action{{Do: Put, Key: "c"}, {Do: Put, Key: "d", Session: 1}}})
	require.Equal(t, NoSession, r.Code)
	require.Len(t, listed(t, m.state, Span{}, 10), 2)
}

func TestSpansRemoveNoMoreThanTheyMay(t *testing.T) {
	m := newMachine(t)
	for i := range 9 {
		var all []Action
		for j := range 1000 {
			all = append(all, Action{Do: Put, Key: "k/" + string([]byte{byte('0' + i), byte(j / 100), byte(j % 100)})})
		}
		transact(m, Transaction{Then: all})
	}
	remove := func(limit uint64) Result {
		return transact(m, Transaction{Then: []Action{{Do: RemoveSpan, Span: Prefixed("k/"), Limit: limit}}})
	}
	require.Equal(t, TooMuch, remove(0).Code)
	o, err := DecodeOutcome(remove(1000).Value)
	require.NoError(t, err)
	require.Equal(t, []Done{{Do: RemoveSpan, Removed: 1000, More: true}}, o.Actions)
	o, err = DecodeOutcome(remove(0).Value)
	require.NoError(t, err)
	require.Equal(t, []Done{{Do: RemoveSpan, Removed: 8000}}, o.Actions)
}

func TestPrefixes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOf(rapid.SampledFrom([]rune{'a', 'b', 0x10ffff}))
		prefix, key := text.Draw(t, "prefix"), text.Draw(t, "key")
		require.Equal(t, strings.HasPrefix(key, prefix), Prefixed(prefix).Contains(key))
		require.Equal(t, key == prefix, Only(prefix).Contains(key))
	})
	require.True(t, Prefixed("\xff").Contains("\xff\xff"))
}

// Catches a watch that silently misses discarded changes, or that gets only some of one entry's changes.
func TestChangesAreForgottenByWholeEntries(t *testing.T) {
	m := newMachine(t)
	m.state.changes.most = 10 * (eventBytes + 1)
	for range 20 {
		transact(m, Transaction{Then: []Action{{Do: Put, Key: "a"}, {Do: Put, Key: "b"}, {Do: Put, Key: "c"}}})
	}
	for after := range uint64(25) {
		found, kept := m.state.Since(Span{}, after, 1)
		require.Equal(t, after >= 17, kept, after)
		switch {
		case !kept:
		case after >= 20:
			require.Equal(t, Events{Revision: after}, found)
		default:
			require.Len(t, found.Events, 3)
			require.Equal(t, after+1, found.Revision)
		}
	}
}
