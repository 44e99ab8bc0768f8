package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// collectResult collects a query's results, at most one.
func collectResult(t *testing.T, into *[]Result) func(Result, error) {
	return func(r Result, err error) {
		require.NoError(t, err)
		*into = append(*into, r)
		require.Len(t, *into, 1)
	}
}

// Catches pages that show different points in time, and a listing that is kept forever or dropped while it is still
// being read.
func TestPagesAreOfOneMoment(t *testing.T) {
	g := newGroup(t, 1)
	r := g.leader()
	for i := range 5 {
		g.write(r, fmt.Sprintf("k%d", i), "old")
	}
	got, err := r.Keys(Keys{Span: fsm.Prefixed("k"), Limit: 2, Bytes: 100})
	require.NoError(t, err)
	first, err := fsm.DecodePage(got.Value)
	require.NoError(t, err)
	require.True(t, first.More)
	g.write(r, "k3", "new")
	g.write(r, "k9", "new")
	for range 2 { // the response may have been lost
		g.tick(int(r.ticksIn(listingIdle)) * 3 / 4)
		got, err = r.Keys(Keys{Listing: first.Listing, After: "k1", Limit: 10, Bytes: 100})
		require.NoError(t, err)
		second, err := fsm.DecodePage(got.Value)
		require.NoError(t, err)
		require.Equal(t, first.Revision, second.Revision)
		require.False(t, second.More)
		require.Len(t, second.Cells, 3)
		require.Equal(t, "old", second.Cells[1].Value)
	}
	g.tick(int(r.ticksIn(listingIdle)))
	got, err = r.Keys(Keys{Listing: first.Listing, After: "k1", Limit: 10, Bytes: 100})
	require.NoError(t, err)
	require.Equal(t, fsm.Forgotten, got.Code)
	require.Empty(t, r.searches.listings)
}

func TestWatches(t *testing.T) {
	g := newGroup(t, 1)
	r := g.leader()
	g.write(r, "k", "1")
	at := r.state.Applied()

	var got []Result
	r.Watch(fsm.Only("k"), 0, time.Second, collectResult(t, &got))
	require.Len(t, got, 1, "there is something already")
	e, err := fsm.DecodeEvents(got[0].Value)
	require.NoError(t, err)
	require.Equal(t, fsm.Events{Events: []fsm.Event{{Key: "k", Value: "1", Revision: at}}, Revision: at},
		e)

	got = nil
	r.Watch(fsm.Only("k"), at, time.Second, collectResult(t, &got))
	g.write(r, "other", "2")
	require.Empty(t, got)
	g.write(r, "k", "3")
	require.Len(t, got, 1)
	e, err = fsm.DecodeEvents(got[0].Value)
	require.NoError(t, err)
	require.Len(t, e.Events, 1)

	got = nil
	r.Watch(fsm.Only("k"), e.Revision, time.Second, collectResult(t, &got))
	g.write(r, "other", "4")
	g.tick(20)
	require.Len(t, got, 1, "its time is over")
	e, err = fsm.DecodeEvents(got[0].Value)
	require.NoError(t, err)
	require.Equal(t, fsm.Events{Revision: r.state.Applied()}, e, "it may go on from here, though nothing has happened")

	got = nil
	r.Watch(fsm.Only("k"), e.Revision+100, time.Second, collectResult(t, &got))
	g.tick(20)
	e, err = fsm.DecodeEvents(got[0].Value)
	require.NoError(t, err)
	require.Equal(t, r.state.Applied()+100, e.Revision, "a node that is behind does not take the watch back")
}

// Catches clients that prevent others from watching or listing keys by leaving watches and listings open.
func TestOneMoreMakesRoom(t *testing.T) {
	g := newGroup(t, 1)
	r := g.leader()
	for i := range 3 {
		g.write(r, fmt.Sprintf("k%d", i), "v")
	}
	at := r.state.Applied()
	var first, last []Result
	r.Watch(fsm.Only("k"), at, time.Minute, collectResult(t, &first))
	for range maxWatches - 1 {
		r.Watch(fsm.Only("k"), at, time.Minute, func(Result, error) {})
	}
	var refused error
	r.Watch(fsm.Only("k"), at, time.Minute, func(_ Result, err error) { refused = err })
	require.ErrorIs(t, refused, raft.ErrOverloaded)
	page := Keys{Span: fsm.Prefixed("k"), Limit: 1, Bytes: 100}
	for range maxListings {
		_, err := r.Keys(page)
		require.NoError(t, err)
	}
	_, err := r.Keys(page)
	require.ErrorIs(t, err, raft.ErrOverloaded)

	g.tick(int(r.ticksIn(yieldAfter)))
	r.Watch(fsm.Only("k"), at, time.Minute, collectResult(t, &last))
	require.Len(t, first, 1, "it has waited longest, and is to ask again")
	require.Equal(t, fsm.OK, first[0].Code)
	require.Empty(t, last)
	require.Len(t, r.searches.watches, maxWatches)
	_, err = r.Keys(page)
	require.NoError(t, err)
	require.Len(t, r.searches.listings, maxListings)
}
