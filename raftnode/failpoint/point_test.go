package failpoint

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/faultfs"
	"coup/raftnode/raft"
)

var (
	plain = raft.Configuration{Voters: []raft.NodeID{"n1", "n2", "n3"}}
	joint = raft.Configuration{Voters: []raft.NodeID{"n1", "n2"}, Outgoing: []raft.NodeID{"n1", "n2", "n3"}}
	after = raft.Configuration{Voters: []raft.NodeID{"n1", "n2"}}
)

func configured(state string, index uint64, c raft.Configuration) actionlog.Action {
	return actionlog.Action{Kind: actionlog.Configuration, Term: 2, Index: index, State: state, Configuration: &c}
}

func role(r raft.Role, term uint64) actionlog.Action {
	return actionlog.Action{Kind: actionlog.Role, Term: term, Role: r.String()}
}

func hears(kind string, term, index uint64, reject bool) actionlog.Action {
	return actionlog.Action{Kind: actionlog.Receive, Message: &actionlog.Message{Type: kind, Term: term,
		Index: index, Reject: reject}}
}

// reign lists the actions that a leader logs during a membership change, with the event that each represents.
var reign = []struct {
	actionlog.Action
	is Event
}{
	{actionlog.Action{Kind: actionlog.Start, Term: 1, Configuration: &plain}, ""},
	{actionlog.Action{Kind: actionlog.Term, Term: 2}, ""},
	{role(raft.Candidate, 2), ""},
	{role(raft.Leader, 2), Led},
	{role(raft.Leader, 2), ""},
	{hears("append-reply", 2, 9, false), ""},
	{configured(actionlog.Appended, 7, joint), JointEntered},
	{hears("append-reply", 2, 6, false), ""},
	{hears("append-reply", 2, 7, true), ""},
	{hears("append-reply", 1, 7, false), ""},
	{hears("heartbeat-reply", 2, 7, false), ""},
	{hears("append-reply", 2, 7, false), JointAcknowledged},
	{hears("append-reply", 2, 7, false), ""},
	{configured(actionlog.Appended, 8, after), JointLeft},
	{configured(actionlog.Committed, 7, joint), ""},
	{configured(actionlog.Committed, 8, after), ""},
	{actionlog.Action{Kind: actionlog.Capture, Term: 2, Index: 8}, SnapshotBegun},
	{actionlog.Action{Kind: actionlog.Snapshot, Term: 2, Index: 8}, ""},
	{role(raft.Follower, 3), ""},
}

// Catches a failpoint that triggers on the wrong event, misses its own event, does not hold the node, holds it too
// long, or triggers twice.
func TestTrapsSpringAtTheirEvents(t *testing.T) {
	for _, event := range allEvents() {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				points := NewPoints()
				require.NoError(t, points.Set(Point{Event: event, Hold: time.Second, Leading: true}))
				sprung := 0
				tell := func(is Event, f func()) {
					begun := time.Now()
					f()
					want := time.Duration(0)
					if is == event && sprung == 0 {
						sprung++
						want = time.Second
					}
					require.Equal(t, want, time.Since(begun), "%s", is)
				}
				for _, a := range reign {
					tell(a.is, func() { points.Tell(a.Action) })
					if a.is == SnapshotBegun {
						tell(Fsync, points.BeforeSync)
						tell(Fsync, points.BeforeSync)
					}
				}
				require.Equal(t, 1, sprung)
				r, moments := points.Report()
				require.Equal(t, event, r.Sprung.Event)
				require.Equal(t, uint64(2), r.Sprung.Term)
				require.Equal(t, time.Second, r.Held)
				require.False(t, r.Holding)
				switch event {
				case JointEntered, JointAcknowledged:
					require.Equal(t, members(joint), r.Sprung.Configuration)
					require.Equal(t, uint64(7), r.Sprung.Index)
				case JointLeft:
					require.Equal(t, members(after), r.Sprung.Configuration)
					require.Equal(t, uint64(7), r.Sprung.Index)
				}
				var events []Event
				for _, m := range moments {
					events = append(events, m.Event)
				}
				require.Equal(t, []Event{Led, JointEntered, JointAcknowledged, JointLeft, SnapshotBegun}, events)
			})
		})
	}
}

// Catches a follower that triggers the leader's events. It appends the same configurations, and rolling back a joint
// configuration is not the same as leaving it.
func TestAFollowerEntersNothing(t *testing.T) {
	points := NewPoints()
	require.NoError(t, points.Set(Point{Event: JointLeft, Hold: time.Second}))
	for _, a := range []actionlog.Action{
		{Kind: actionlog.Start, Term: 1, Configuration: &plain},
		configured(actionlog.Appended, 7, joint),
		configured(actionlog.Appended, 8, after),
		configured(actionlog.RolledBack, 7, joint),
		role(raft.Leader, 2),
		configured(actionlog.RolledBack, 3, plain),
		configured(actionlog.Appended, 8, after),
	} {
		points.Tell(a)
	}
	r, moments := points.Report()
	require.Nil(t, r.Sprung)
	require.Len(t, moments, 1)
	require.Equal(t, Led, moments[0].Event)
}

// Catches a failpoint that counts events from before it was set or of other kinds, and one that is not released when
// another replaces it.
func TestTheNthFsyncIsHeldUntilItIsLetGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		points := NewPoints()
		points.BeforeSync()
		require.NoError(t, points.Set(Point{Event: Fsync, Nth: 3, Hold: mostHold}))
		points.BeforeSync()
		points.Tell(role(raft.Leader, 2))
		points.BeforeSync()
		begun := time.Now()
		let := make(chan struct{})
		go func() {
			points.BeforeSync()
			close(let)
		}()
		synctest.Wait()
		time.Sleep(time.Second)
		r, _ := points.Report()
		require.True(t, r.Holding)
		require.Equal(t, time.Second, r.Held)
		require.Equal(t, 3, r.Seen)
		require.NoError(t, points.Set(Point{}))
		<-let
		require.Equal(t, time.Second, time.Since(begun))
		r, _ = points.Report()
		require.Equal(t, PointReport{}, r)
		points.BeforeSync()
		require.Equal(t, time.Second, time.Since(begun))
	})
}

// Catches a control endpoint that accepts an invalid failpoint, and one that does not report when a failpoint triggers.
func TestTrapsAreSetAndWaitedFor(t *testing.T) {
	_, disk := faultfs.NewBreakable(vfs.NewMem(), func(string) {})
	clock, _ := stopped()
	points := NewPoints()
	server := httptest.NewServer(Handler(disk, clock, &bus.Unreliable{}, points))
	defer server.Close()
	ask := func(method, path, body string) (int, Report) {
		request, err := http.NewRequest(method, server.URL+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := server.Client().Do(request)
		require.NoError(t, err)
		defer response.Body.Close()
		var r Report
		if response.StatusCode == http.StatusOK {
			require.NoError(t, json.NewDecoder(response.Body).Decode(&r))
		}
		return response.StatusCode, r
	}
	for _, body := range []string{
		`{"event":"noon"}`, `{"hold_ns":1}`, `{"event":"leader","nth":-1}`, `{"event":"leader","hold_ns":-1}`,
		`{"event":"leader","hold_ns":10000000001}`, `{"evnt":"leader"}`, ``,
	} {
		code, _ := ask(http.MethodPut, "/faults/trap", body)
		require.Equal(t, http.StatusBadRequest, code, body)
	}
	for _, wait := range []string{"31s", "-1s", "soon"} {
		code, _ := ask(http.MethodGet, "/faults/trap?wait="+wait, "")
		require.Equal(t, http.StatusBadRequest, code, wait)
	}
	code, r := ask(http.MethodPut, "/faults/trap", `{"event":"leader"}`)
	require.Equal(t, http.StatusOK, code)
	require.Equal(t, Point{Event: Led, Nth: 1}, r.Point.Point)
	_, r = ask(http.MethodGet, "/faults/trap?wait=1ms", "")
	require.Nil(t, r.Point.Sprung)
	time.AfterFunc(10*time.Millisecond, func() { points.Tell(role(raft.Leader, 2)) })
	_, r = ask(http.MethodGet, "/faults/trap?wait=30s", "")
	require.NotNil(t, r.Point.Sprung)
	require.Equal(t, uint64(2), r.Point.Sprung.Term)
	require.Len(t, r.Moments, 1)
	_, r = ask(http.MethodPut, "/faults/trap", `{}`)
	require.Zero(t, r.Point)
}
