package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Each case tests one rule of sessions: it gives a log and the expected result of its last entry. Every log begins by
// opening session 1 with a TTL of 100.
func TestSessionRules(t *testing.T) {
	write := func(sequence, acked uint64, value string) Command {
		return Command{Op: Write, Key: "k", Value: value, Session: 1, Sequence: sequence, Acked: acked}
	}
	clock := func(now uint64) Command { return Command{Op: Clock, Now: now} }
	for _, c := range []struct {
		name string
		log  []Command
		want Result
		held string // the value of key k afterward
	}{
		{"a command is executed", []Command{write(1, 0, "a")},
			Result{Value: "a", Revision: 2}, "a"},
		{"a retry is told the first answer", []Command{write(1, 0, "a"), write(2, 0, "b"), write(1, 0, "a")},
			Result{Value: "a", Revision: 2, Repeated: true}, "b"},
		{"a refusal is repeated too", []Command{
			{Op: Delete, Key: "k", Session: 1, Sequence: 1}, write(2, 0, "b"), {Op: Delete, Key: "k", Session: 1, Sequence: 1}},
			Result{Code: NotFound, Repeated: true}, "b"},
		{"a mismatch is repeated though it would now match", []Command{
			write(1, 0, "a"), {Op: CAS, Key: "k", Expect: "b", Value: "c", Session: 1, Sequence: 2}, write(3, 0, "b"),
			{Op: CAS, Key: "k", Expect: "b", Value: "c", Session: 1, Sequence: 2}},
			Result{Code: Mismatch, Value: "a", Revision: 2, Repeated: true}, "b"},
		{"sequences may come out of order", []Command{write(3, 0, "c"), write(1, 0, "a")},
			Result{Value: "a", Revision: 3}, "a"},
		{"an acknowledged answer is forgotten", []Command{write(1, 0, "a"), write(2, 1, "b"), write(1, 0, "a")},
			Result{Code: SequenceForgotten}, "b"},
		{"what is not acknowledged is kept", []Command{write(1, 0, "a"), write(2, 0, "b"),
			write(3, 1, "c"), write(2, 0, "b")},
			Result{Value: "b", Revision: 3, Repeated: true}, "c"},
		{"acknowledged before it came", []Command{write(5, 4, "e"), write(4, 0, "d")},
			Result{Code: SequenceForgotten}, "e"},
		{"acknowledged by itself", []Command{write(1, 1, "a")},
			Result{Code: SequenceForgotten}, ""},
		{"sequence 0", []Command{write(0, 0, "a")},
			Result{Code: SequenceForgotten}, ""},
		{"an acknowledgement is never taken back", []Command{write(5, 4, "e"), write(6, 0, "f"), write(4, 0, "d")},
			Result{Code: SequenceForgotten}, "f"},
		{"a session that never was", []Command{{Op: Write, Key: "k", Value: "a", Session: 2, Sequence: 1}},
			Result{Code: SessionExpired}, ""},
		{"a session that was closed", []Command{write(1, 0, "a"), {Op: CloseSession, Session: 1}, write(1, 0, "a")},
			Result{Code: SessionExpired}, "a"},
		{"closed twice", []Command{{Op: CloseSession, Session: 1}, {Op: CloseSession, Session: 1}},
			Result{Code: SessionExpired}, ""},
		{"on the last moment", []Command{clock(100), write(1, 0, "a")},
			Result{Value: "a", Revision: 3}, "a"},
		{"past the last moment", []Command{clock(101), write(1, 0, "a")},
			Result{Code: SessionExpired}, ""},
		{"a use gives it another life", []Command{clock(100), write(1, 0, "a"), clock(200), write(2, 0, "b")},
			Result{Value: "b", Revision: 5}, "b"},
		{"a retry is a use", []Command{write(1, 0, "a"), clock(100), write(1, 0, "a"), clock(200), write(2, 0, "b")},
			Result{Value: "b", Revision: 6}, "b"},
		{"time never falls", []Command{clock(90), clock(5), write(1, 0, "a"), clock(180), write(2, 0, "b"),
			clock(281), write(3, 0, "c")},
			Result{Code: SessionExpired}, "b"},
		{"a client that died and comes back much later", []Command{write(1, 0, "a"), clock(1 << 40), write(1, 0, "a")},
			Result{Code: SessionExpired}, "a"},
		{"no session, no memory", []Command{{Op: Write, Key: "k", Value: "a"}, {Op: Write, Key: "k", Value: "a"}},
			Result{Value: "a", Revision: 3}, "a"},
		{"another session", []Command{write(1, 0, "a"), {Op: OpenSession, TTL: 100},
			{Op: Write, Key: "k", Value: "x", Session: 3, Sequence: 1}},
			Result{Value: "x", Revision: 4}, "x"},
		{"a session without end", []Command{
			{Op: OpenSession, TTL: 1<<64 - 1}, clock(1<<64 - 1), {Op: Write, Key: "k", Value: "x", Session: 2, Sequence: 1}},
			Result{Value: "x", Revision: 4}, "x"},
		{"an opening tells the ID", []Command{clock(7), {Op: OpenSession, TTL: 1}},
			Result{Session: 3}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t)
			require.Equal(t, Result{Session: 1}, m.apply(Command{Op: OpenSession, TTL: 100}))
			var got Result
			for _, command := range c.log {
				got = m.apply(command)
			}
			require.Equal(t, c.want, got)
			require.Equal(t, c.held, get(t, m.state, "k").Value)
		})
	}
}

// The command was applied but its response was lost. However often the client retries, and whatever other clients do in
// between, the counter is incremented once.
func TestRetryAfterALostAnswer(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession, TTL: 100})
	m.apply(Command{Op: Write, Key: "n", Value: "1"})
	increment := Command{Op: CAS, Key: "n", Expect: "1", Value: "2", Session: 1, Sequence: 1}
	first := m.apply(increment)
	require.Equal(t, Result{Value: "2", Revision: 3}, first)
	m.apply(Command{Op: Write, Key: "n", Value: "1"}) // another client sets it back
	for range 3 {
		again := m.apply(increment)
		require.True(t, again.Repeated)
		again.Repeated = false
		require.Equal(t, first, again)
		require.Equal(t, "1", get(t, m.state, "n").Value)
	}
}

// Catches a cached response that keeps its whole log entry in memory, although only the response's bytes are counted
// toward the session's memory limit.
func TestAnswersKeepNoEntries(t *testing.T) {
	s := NewKV()
	_, err := s.Apply(1, Command{Op: OpenSession, TTL: 100}.Encode())
	require.NoError(t, err)
	write := Command{Op: Write, Key: "k", Value: "first", Session: 1, Sequence: 1}
	data := write.Encode()
	_, err = s.Apply(2, data)
	require.NoError(t, err)
	clear(data) // only this test may modify an entry
	again, err := s.Apply(3, write.Encode())
	require.NoError(t, err)
	require.True(t, again.Repeated)
	require.Equal(t, "first", again.Value)
}

func TestAnswersAreBounded(t *testing.T) {
	for _, c := range []struct {
		name        string
		size, count int
	}{{"number", 1, maxAnswers}, {"size", maxAnswerBytes / 4, 4}, {"one", maxAnswerBytes + 1, 1}} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t)
			m.state.BeginAt(FirstLevel) // this level caches the values
			m.apply(Command{Op: OpenSession})
			w := Command{Op: Write, Key: "k", Value: string(make([]byte, c.size)), Session: 1}
			for w.Sequence = range uint64(c.count) + 2 {
				w.Sequence++
				m.apply(w)
			}
			require.Equal(t, uint64(c.count)+2, w.Sequence)
			for sequence := range w.Sequence {
				w.Sequence = sequence + 1
				got := m.apply(w)
				require.Equal(t, sequence < 2, got.Code == SequenceForgotten, "sequence %d", w.Sequence)
				require.Equal(t, sequence >= 2, got.Repeated, "sequence %d", w.Sequence)
			}
		})
	}
}

// Catches a session that is evicted early because others were opened. A session over the limit is rejected and leaves
// no trace.
func TestSessionsStay(t *testing.T) {
	m := newMachine(t)
	first := m.apply(Command{Op: OpenSession, TTL: 100}).Session
	for range 4 {
		m.apply(Command{Op: OpenSession, TTL: 100, Most: 5})
	}
	require.Equal(t, Result{Code: Overloaded}, m.apply(Command{Op: OpenSession, TTL: 100, Most: 5}))
	require.Equal(t, 5, m.state.Sessions())
	w := Command{Op: Write, Key: "k", Value: "v", Session: first, Sequence: 1}
	require.Equal(t, OK, m.apply(w).Code)
	m.apply(Command{Op: CloseSession, Session: first})
	require.Equal(t, OK, m.apply(Command{Op: OpenSession, TTL: 100, Most: 5}).Code, "there is room again")
}

// Catches unbounded memory use. When all sessions together exceed the limit, a session with many cached responses is
// rejected until its client acknowledges some, while other sessions keep working.
func TestCrowdedSessionsAreRefused(t *testing.T) {
	m := newMachine(t)
	m.state.sessions.most.crowd = 2 * sessionBytes
	greedy, modest := m.apply(Command{Op: OpenSession}).Session, m.apply(Command{Op: OpenSession}).Session
	w := Command{Op: Delete, Key: "k", Session: greedy}
	for range modestBytes / answerBytes {
		w.Sequence++
		require.Equal(t, NotFound, m.apply(w).Code)
	}
	w.Sequence++
	require.Equal(t, Result{Code: Overloaded}, m.apply(w))
	require.Equal(t, NotFound, m.apply(Command{Op: Delete, Key: "k", Session: modest, Sequence: 1}).Code)
	require.Equal(t, Overloaded, m.apply(Command{Op: Enlist, Key: "l", Session: modest, Sequence: 2}).Code)
	w.Acked = 1
	require.Equal(t, Result{Code: NotFound}, m.apply(w), "it was not executed before")
}

// Catches a node that operates at a feature level other than the one that all members support.
func TestLevels(t *testing.T) {
	m := newMachine(t)
	m.state.BeginAt(FirstLevel)
	require.Equal(t, byte(version), content(t, m.state, 64)[len(magic)], "versions without levels read it")
	m.apply(Command{Op: Raise, Level: LatestLevel})
	require.EqualValues(t, LatestLevel, m.state.Level())
	m.apply(Command{Op: Raise, Level: FirstLevel})
	require.EqualValues(t, LatestLevel, m.state.Level())
	require.EqualValues(t, LatestLevel, restored(t, m.state).Level())
	_, err := m.state.Apply(m.state.Applied()+1, Command{Op: Raise, Level: LatestLevel + 1}.Encode())
	require.ErrorIs(t, err, errNewerLevel)
}

// Catches a batched keep-alive that skips some sessions, revives an ended one, or does not report it as ended.
func TestOneCommandKeepsManySessions(t *testing.T) {
	m := newMachine(t)
	var kept []uint64
	for range 5 {
		kept = append(kept, m.apply(Command{Op: OpenSession, TTL: 100}).Session)
	}
	kept = kept[1:]
	m.apply(Command{Op: CloseSession, Session: kept[0]})
	m.apply(Command{Op: Clock, Now: 60})
	ended, err := DecodeSessions(m.apply(Command{Op: TouchAll, Value: EncodeSessions(slices.Clone(kept))}).Value)
	require.NoError(t, err)
	require.Equal(t, kept[:1], ended)
	m.apply(Command{Op: Clock, Now: 160})
	open, _ := m.state.Holders(0, 10)
	require.Len(t, open, 3, "but for the one that was closed, and the one that was not touched")
	for i, h := range open {
		require.Equal(t, kept[i+1], h.ID)
	}
	for _, damaged := range []string{"\x00", "\x05\x00", "\x80", "\x05\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		_, err := Decode(append([]byte{byte(TouchAll)}, damaged...))
		require.ErrorIs(t, err, ErrDamaged, "%q", damaged)
	}
}

// At the first feature level, opening one session too many evicts the least recently used one, regardless of its age
// and TTL.
func TestLeastRecentlyUsedSessionGoes(t *testing.T) {
	m := newMachine(t)
	m.state.BeginAt(FirstLevel)
	for range maxSessions {
		m.apply(Command{Op: OpenSession, TTL: m.state.Applied() % 7})
	}
	use := func(session, sequence uint64) Code {
		return m.apply(Command{Op: Write, Key: "k", Session: session, Sequence: sequence}).Code
	}
	for session := uint64(1); session <= 3; session++ {
		require.Equal(t, OK, use(session, 1))
	}
	for range 2 {
		m.apply(Command{Op: OpenSession})
		require.Equal(t, maxSessions, m.state.Sessions())
	}
	for session, want := range []Code{OK, OK, OK, SessionExpired, SessionExpired, OK} {
		require.Equal(t, want, use(uint64(session)+1, 2), "session %d", session+1)
	}
}

// Sessions that are opened and closed must leave nothing behind, or a busy cluster runs out of memory.
func TestClosedSessionsLeaveNothing(t *testing.T) {
	m := newMachine(t)
	for range 10_000 {
		session := m.apply(Command{Op: OpenSession, TTL: 1 << 50}).Session
		m.apply(Command{Op: CloseSession, Session: session})
	}
	require.Zero(t, m.state.Sessions())
	require.Less(t, len(m.state.sessions.expiring)+len(m.state.sessions.idle), 200)
}

// Evicted sessions must leave nothing behind either, even if they would have expired much later.
func TestDroppedSessionsLeaveNothing(t *testing.T) {
	m := newMachine(t)
	m.state.BeginAt(FirstLevel)
	for range 4 * maxSessions {
		m.apply(Command{Op: OpenSession, TTL: 1 << 50})
	}
	require.Equal(t, maxSessions, m.state.Sessions())
	require.Less(t, len(m.state.sessions.expiring)+len(m.state.sessions.idle), 4*maxSessions)
}

// model is a straightforward, inefficient implementation of the key-value state with sessions.
type model struct {
	cells    map[string]cell
	sessions map[uint64]*modelSession
	time     uint64
	changed  uint64            // when any list last changed
	latest   map[string]uint64 // when each list last changed
	most     bounds
	level    uint64
}

type modelSession struct {
	ttl, last, used, forgotten uint64
	answers                    map[uint64]Result
	items                      map[string]Item
}

func (m *model) apply(index uint64, c Command) Result {
	switch c.Op {
	case Raise:
		m.level = max(m.level, c.Level)
		return Result{}
	case OpenSession:
		if c.Most > 0 && uint64(len(m.sessions)) >= c.Most {
			return Result{Code: Overloaded}
		}
		m.sessions[index] = &modelSession{ttl: c.TTL, last: m.time, used: index, answers: map[uint64]Result{},
			items: map[string]Item{}}
		m.evict(index)
		return Result{Session: index}
	case CloseSession:
		if m.sessions[c.Session] == nil {
			return Result{Code: SessionExpired}
		}
		m.end(index, c.Session)
		return Result{}
	case Touch:
		if m.touch(index, c.Session) {
			return Result{}
		}
		return Result{Code: SessionExpired}
	case TouchAll:
		touched, _ := DecodeSessions(c.Value)
		return Result{Value: EncodeSessions(slices.DeleteFunc(touched, func(id uint64) bool { return m.touch(index, id) }))}
	case Clock:
		m.time = max(m.time, c.Now)
		for id, s := range m.sessions {
			if m.time-s.last > s.ttl {
				m.end(index, id)
			}
		}
		return Result{}
	}
	if c.Session == 0 {
		return m.change(index, c)
	}
	s := m.sessions[c.Session]
	if s == nil {
		return Result{Code: SessionExpired}
	}
	s.last, s.used = m.time, index
	s.forgotten = max(s.forgotten, c.Acked)
	if c.Sequence <= s.forgotten {
		return Result{Code: SequenceForgotten}
	}
	if a, done := s.answers[c.Sequence]; done {
		if a.Code == OK && a.Value == "" && (c.Op == Write || c.Op == CAS || c.Op == Enlist) {
			a.Value = c.Value
		}
		a.Repeated = true
		return a
	}
	_, listed := s.items[c.Key]
	crowded := m.level >= SessionsStay && m.size() > m.most.crowd
	if crowded && (c.Op == Enlist && !listed || s.answersSize()+answerBytes > m.most.modest) {
		return Result{Code: Overloaded}
	}
	var r Result
	switch c.Op {
	case Enlist, Delist:
		r = m.list(index, s, c)
	default:
		r = m.change(index, c)
	}
	kept := r
	if m.level >= SessionsStay && r.Code == OK && (c.Op == Write || c.Op == CAS || c.Op == Enlist) {
		kept.Value = ""
	}
	if crowded && r.Code != OK && s.answersSize()+answerBytes+len(r.Value) > m.most.modest {
		return Result{Code: Overloaded}
	}
	s.answers[c.Sequence] = kept
	defer m.evict(index)
	for {
		var live []uint64
		bytes := 0
		for sequence, a := range s.answers {
			if sequence > s.forgotten {
				live = append(live, sequence)
				bytes += len(a.Value)
			}
		}
		if len(live) <= 1 || len(live) <= m.most.answers && bytes <= m.most.bytes {
			return r
		}
		s.forgotten = slices.Min(live)
	}
}

func (m *model) touch(index, session uint64) (open bool) {
	s := m.sessions[session]
	if s != nil {
		s.last, s.used = m.time, index
	}
	return s != nil
}

func (m *model) end(index, session uint64) {
	for list := range m.sessions[session].items {
		m.changed, m.latest[list] = index, index
	}
	delete(m.sessions, session)
}

func (m *model) list(index uint64, s *modelSession, c Command) Result {
	item, found := s.items[c.Key]
	switch {
	case c.Op == Delist && !found:
		return Result{Code: NotFound}
	case c.Op == Delist:
		delete(s.items, c.Key)
		m.changed, m.latest[c.Key] = index, index
	case !found || item.Value != c.Value:
		if !found {
			item.Index = index
		}
		after := maps.Clone(s.items)
		after[c.Key] = Item{c.Key, c.Value, item.Index}
		texts := 0
		for _, i := range after {
			texts += len(i.List) + len(i.Value)
		}
		if len(after) > m.most.items || texts > m.most.texts {
			return Result{Code: Full}
		}
		item, s.items = after[c.Key], after
		m.changed, m.latest[c.Key] = index, index
	}
	return Result{Value: item.Value, Revision: item.Index}
}

// members returns the items of a list.
func (m *model) members(list string) (items []Item) {
	for _, s := range m.sessions {
		if i, found := s.items[list]; found {
			items = append(items, i)
		}
	}
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(a.Index, b.Index) })
	return items
}

func (s *modelSession) answersSize() (size int) {
	for sequence, a := range s.answers {
		if sequence > s.forgotten {
			size += answerBytes + len(a.Value)
		}
	}
	return size
}

func (m *model) size() (size int) {
	for _, s := range m.sessions {
		size += sessionBytes + s.answersSize()
		for _, i := range s.items {
			size += itemBytes + len(i.List) + len(i.Value)
		}
	}
	return size
}

func (m *model) evict(index uint64) {
	for m.level < SessionsStay {
		var oldest uint64
		for id, s := range m.sessions {
			if oldest == 0 || s.used < m.sessions[oldest].used {
				oldest = id
			}
		}
		if len(m.sessions) <= m.most.sessions && (m.size() <= m.most.total || len(m.sessions) <= 1) {
			return
		}
		m.end(index, oldest)
	}
}

func (m *model) change(index uint64, c Command) Result {
	old, found := m.cells[c.Key]
	switch {
	case c.Op == Write, c.Op == CAS && found && old.value == c.Expect:
		m.cells[c.Key] = cell{c.Value, index}
		return Result{Value: c.Value, Revision: index}
	case !found:
		return Result{Code: NotFound}
	case c.Op == Delete:
		delete(m.cells, c.Key)
		return Result{Revision: index}
	}
	return Result{Code: Mismatch, Value: old.value, Revision: old.revision}
}

// small is a set of limits that a short log can reach.
var small = bounds{sessions: 4, answers: 3, bytes: 12, total: 4*sessionBytes + 5*answerBytes + 2*itemBytes + 14,
	items: 2, texts: 6,
	crowd: 4*sessionBytes + 3*answerBytes, modest: 2*answerBytes + 2, owned: maxOwned}

// logs generates logs in which sessions, sequence numbers and times often collide.
func logs() *rapid.Generator[[]Command] {
	text := rapid.SampledFrom([]string{"", "a", "b", "c", "dddd"})
	return rapid.SliceOfN(rapid.OneOf(
		command(text, rapid.Uint64Range(0, 12)),
		command(text, rapid.Uint64Range(0, 12)).Filter(func(c Command) bool {
			return c.Op != CloseSession && c.Session != 0
		}),
	), 0, 80)
}

// The state machine with sessions is compared with the model. Partway through, it is restored from a snapshot, which
// must not affect later responses, the hash or evictions. A table-backed state machine must match too, although it is
// repeatedly reopened and loses its uncommitted changes.
func TestAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := logs().Draw(t, "log")
		restart := rapid.IntRange(0, len(log)).Draw(t, "restart")
		m, other := newMachine(t), newMachine(t)
		disk := &shelf{}
		tabled := &machine{t, opened(t, disk)}
		m.state.sessions.most, other.state.sessions.most = small, small
		level := rapid.Uint64Range(FirstLevel, LatestLevel).Draw(t, "level")
		for _, s := range []*KV{m.state, other.state, tabled.state} {
			s.BeginAt(level)
		}
		reopened := func() *KV {
			s := opened(t, disk)
			if s.Applied() == 0 {
				s.BeginAt(level)
			}
			return s
		}
		want := &model{level: level, cells: map[string]cell{}, sessions: map[uint64]*modelSession{},
			latest: map[string]uint64{}, most: small}
		for i, c := range log {
			if i == restart {
				m.state = restored(t, m.state)
			}
			require.Equal(t, want.apply(uint64(i+1), c), m.apply(c), "entry %d: %+v", i+1, c)
			other.apply(c)
			require.Equal(t, other.state.Hash(), m.state.Hash())
			tabled.apply(c)
			switch rapid.IntRange(0, 7).Draw(t, "disk") {
			case 0, 1:
				require.NoError(t, tabled.state.Commit())
			case 2:
				tabled.state = reopened()
				for redo := tabled.state.Applied(); redo <= uint64(i); redo++ {
					tabled.apply(log[redo])
				}
			case 3:
				require.NoError(t, tabled.state.Commit())
				tabled.state = restoredInto(t, disk, tabled.state)
			}
			require.Equal(t, other.state.Hash(), tabled.state.Hash())
			require.Equal(t, get(t, other.state, c.Key), get(t, tabled.state, c.Key))
			require.Equal(t, want.time, m.state.Time())
			require.Equal(t, len(want.sessions), m.state.Sessions())
			require.Equal(t, len(want.cells), m.state.cells.Len())
			held, found := want.cells[c.Key]
			got := get(t, m.state, c.Key)
			require.Equal(t, found, got.Code == OK)
			require.Equal(t, held, cell{got.Value, got.Revision})
			for _, s := range []*KV{m.state, other.state, tabled.state} {
				list := s.List(c.Key)
				require.Equal(t, want.changed, list.Changed)
				require.ElementsMatch(t, want.members(c.Key), list.Items)
				require.True(t, slices.IsSortedFunc(list.Items, func(a, b Item) int { return cmp.Compare(a.Index, b.Index) }))
				require.GreaterOrEqual(t, list.Latest, want.latest[c.Key])
				require.LessOrEqual(t, list.Latest, list.Changed)
			}
		}
		require.Equal(t, content(t, other.state, 64), content(t, m.state, 64))
		require.NoError(t, tabled.state.Commit())
		require.Equal(t, content(t, other.state, 64), content(t, tabled.state, 64))
		require.Equal(t, content(t, other.state, 64), content(t, reopened(), 64))
	})
}

func BenchmarkTouchAll(b *testing.B) {
	m := &machine{b, opened(b, &shelf{})}
	var ids []uint64
	for range 50_000 {
		ids = append(ids, m.apply(Command{Op: OpenSession, TTL: 1000}).Session)
	}
	c := Command{Op: TouchAll, Value: EncodeSessions(ids[:1000])}
	for b.Loop() {
		m.apply(c)
		m.state.Commit()
	}
}

func BenchmarkSessions(b *testing.B) {
	m := newMachine(b)
	for range maxSessions {
		m.apply(Command{Op: OpenSession, TTL: 1000})
	}
	// Every session is used once per TTL, while time keeps advancing.
	b.Run(fmt.Sprint("use and clock of ", maxSessions), func(b *testing.B) {
		w := Command{Op: Delete, Key: "k"}
		for i := uint64(0); b.Loop(); i++ {
			w.Session, w.Sequence = i%maxSessions+1, i/maxSessions+1
			w.Acked = w.Sequence - 1
			m.apply(w)
			m.apply(Command{Op: Clock, Now: i / maxSessions * 100})
		}
		if m.state.Sessions() != maxSessions {
			b.Fatal("sessions expired")
		}
	})
}
