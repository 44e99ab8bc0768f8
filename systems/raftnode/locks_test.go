package raftnode

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// oneList is a cluster with one list, whose items are removed with their sessions unless stay is set.
type oneList struct {
	Nodes
	items []api.Item
	last  uint64
	stay  bool
}

func (l *oneList) Open(context.Context, string, time.Duration) (Session, error) {
	return &place{list: l}, nil
}

func (l *oneList) List(context.Context, string, string) (api.List, error) {
	return api.List{Items: l.items}, nil
}

type place struct {
	Session
	list *oneList
	at   uint64
}

func (p *place) Enlist(context.Context, string, string, string) (client.Result, error) {
	p.list.last++
	p.at = p.list.last
	p.list.items = append(p.list.items, api.Item{Index: p.at})
	return client.Result{Revision: p.at}, nil
}

func (p *place) Close(context.Context, string) error {
	var left []api.Item
	for _, item := range p.list.items {
		if item.Index != p.at || p.list.stay {
			left = append(left, item)
		}
	}
	p.list.items = left
	return nil
}

// Catches a client that mistakes a lock stuck in an ended session, which can never be acquired again, for a lock that
// is held.
func TestALockIsNotHeldInASessionThatHasEnded(t *testing.T) {
	for _, stay := range []bool{false, true} {
		list := &oneList{stay: stay}
		mine, other := WorkloadClient("lock", list), WorkloadClient("lock", list)
		first := mine.Do(t.Context(), workload.Op{F: history.Acquire, Key: "k"})
		require.Equal(t, history.OK, first.Type)
		require.Equal(t, history.Fail, other.Do(t.Context(), workload.Op{F: history.Acquire, Key: "k"}).Type)
		require.Equal(t, history.OK, mine.Do(t.Context(), workload.Op{F: history.Release, Key: "k", Value: first.Value}).Type)
		second := mine.Do(t.Context(), workload.Op{F: history.Acquire, Key: "k"})
		require.Equal(t, history.OK, second.Type)
		require.Equal(t, stay, second.Value == first.Value)
	}
}
