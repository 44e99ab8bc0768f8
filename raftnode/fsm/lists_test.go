package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// enlisted returns a state in which sessions 1 to 3 are in the list "masters", in that order.
func enlisted(t *testing.T) *machine {
	m := newMachine(t)
	for range 3 {
		m.apply(Command{Op: OpenSession, TTL: 100})
	}
	for session := range uint64(3) {
		value := fmt.Sprint("n", session+1)
		require.Equal(t, Result{Value: value, Revision: session + 4},
			m.apply(Command{Op: Enlist, Key: "masters", Value: value, Session: session + 1, Sequence: 1}))
	}
	return m
}

func values(l List) (all []string) {
	for _, i := range l.Items {
		all = append(all, i.Value)
	}
	return all
}

// Each case tests one rule of lists: it applies commands to a list of three sessions, and checks the result and the
// list. The next entry has index 7.
func TestListRules(t *testing.T) {
	again := Command{Op: Enlist, Key: "masters", Value: "n1", Session: 1, Sequence: 1}
	other := Command{Op: Enlist, Key: "masters", Value: "new", Session: 1, Sequence: 2}
	leave := Command{Op: Delist, Key: "masters", Session: 1, Sequence: 2}
	for _, c := range []struct {
		name    string
		log     []Command
		want    Result
		values  string
		changed uint64
	}{
		{"an item goes", []Command{leave}, Result{Value: "n1", Revision: 4}, "n2 n3", 7},
		{"an item goes once", []Command{leave, leave}, Result{Value: "n1", Revision: 4, Repeated: true}, "n2 n3", 7},
		{"there is none to go", []Command{leave, {Op: Delist, Key: "masters", Session: 1, Sequence: 3}},
			Result{Code: NotFound}, "n2 n3", 7},
		{"who comes back is last", []Command{leave, {Op: Enlist, Key: "masters", Value: "n1", Session: 1, Sequence: 3}},
			Result{Value: "n1", Revision: 8}, "n2 n3 n1", 8},
		{"a retry after it went does not bring it back", []Command{leave, again},
			Result{Value: "n1", Revision: 4, Repeated: true}, "n2 n3", 7},
		{"another value keeps the place", []Command{other}, Result{Value: "new", Revision: 4}, "new n2 n3", 7},
		{"the same value changes nothing", []Command{{Op: Enlist, Key: "masters", Value: "n1", Session: 1, Sequence: 2}},
			Result{Value: "n1", Revision: 4}, "n1 n2 n3", 6},
		{"a session is closed", []Command{{Op: CloseSession, Session: 2}}, Result{}, "n1 n3", 7},
		{"a closed session comes no more", []Command{{Op: CloseSession, Session: 1}, other}, Result{Code: SessionExpired},
			"n2 n3", 7},
		{"sessions expire, but for one that was used", []Command{{Op: Clock, Now: 60}, other, {Op: Clock, Now: 101}},
			Result{}, "new", 9},
		{"another list", []Command{{Op: Enlist, Key: "others", Session: 1, Sequence: 2}}, Result{Revision: 7}, "n1 n2 n3", 7},
		{"a key of the same name", []Command{{Op: Write, Key: "masters", Value: "v"}}, Result{Value: "v", Revision: 7},
			"n1 n2 n3", 6},
		{"too large a value", []Command{{Op: Enlist, Key: "masters", Value: strings.Repeat("v", MaxItemBytes),
			Session: 1, Sequence: 2}},
			Result{Code: Full}, "n1 n2 n3", 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := enlisted(t)
			var got Result
			for _, command := range c.log {
				got = m.apply(command)
			}
			require.Equal(t, c.want, got)
			list := m.state.List("masters")
			require.Equal(t, c.values, strings.Join(values(list), " "))
			require.Equal(t, c.changed, list.Changed)
		})
	}
}

// Catches items that outlive sessions that were evicted to make room for others.
func TestItemsOfDroppedSessionsGo(t *testing.T) {
	m := enlisted(t)
	m.state.level = FirstLevel
	for range maxSessions - 1 {
		m.apply(Command{Op: OpenSession, TTL: 100})
	}
	list := m.state.List("masters")
	require.Equal(t, []string{"n3"}, values(list))
	require.Equal(t, m.state.Applied(), list.Changed)
}

func TestItemsAreBounded(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession})
	enlist := Command{Op: Enlist, Session: 1}
	for range MaxItems {
		enlist.Sequence++
		enlist.Key = fmt.Sprint("list ", enlist.Sequence)
		require.Equal(t, OK, m.apply(enlist).Code)
	}
	enlist.Key, enlist.Sequence = "one more", enlist.Sequence+1
	require.Equal(t, Result{Code: Full}, m.apply(enlist))
	enlist.Sequence--
	require.Equal(t, OK, m.apply(enlist).Code, "a repetition")
	m.apply(Command{Op: Delist, Key: "list 1", Session: 1, Sequence: 100})
	enlist.Sequence = 101
	require.Equal(t, OK, m.apply(enlist).Code, "there is room again")
}

// Catches a returned list that is later modified, while another goroutine may be reading it.
func TestAListThatWasReadStays(t *testing.T) {
	m := enlisted(t)
	read := m.state.List("masters")
	before := slices.Clone(read.Items)
	m.apply(Command{Op: Enlist, Key: "masters", Value: "new", Session: 3, Sequence: 2})
	m.apply(Command{Op: Delist, Key: "masters", Session: 1, Sequence: 2})
	m.apply(Command{Op: Enlist, Key: "masters", Value: "last", Session: 1, Sequence: 3})
	require.Equal(t, before, read.Items)
	require.Equal(t, []string{"n2", "new", "last"}, values(m.state.List("masters")))
}

// A list reports whether it has changed since an index, independently of other lists, so that a watcher of one list is
// not woken by changes to all of them.
func TestLatestIsOfTheListAlone(t *testing.T) {
	m := enlisted(t)
	m.apply(Command{Op: Enlist, Key: "others", Session: 1, Sequence: 2})
	require.Equal(t, List{Changed: 7}, m.state.List("nobody's"))
	require.EqualValues(t, 6, m.state.List("masters").Latest)
	m.apply(Command{Op: Delist, Key: "others", Session: 1, Sequence: 3})
	require.Equal(t, List{Changed: 8, Latest: 8}, m.state.List("others"))
	require.EqualValues(t, 6, m.state.List("masters").Latest)
	r := NewRestore(nil)
	require.NoError(t, r.Write(content(t, m.state, 64)))
	again, err := r.Finish()
	require.NoError(t, err)
	require.Equal(t, List{m.state.List("masters").Items, 8, 8}, again.List("masters"),
		"what is not stored counts as changed")
}
