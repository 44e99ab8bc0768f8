package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// laggingMembers is software whose nodes list the newcomer only from certain times on. Other nodes are down.
type laggingMembers struct {
	Administered
	Administrator
	listsFrom map[string]time.Time
	known     []Node // a listing can name only these
}

func (*laggingMembers) AddedFirst() bool { return true }
func (*laggingMembers) Close()           {}

func (m *laggingMembers) Administer(nodes []Node) Administrator {
	m.known = nodes
	return m
}

func (m *laggingMembers) Members(_ context.Context, node string, _ bool) ([]string, error) {
	from, up := m.listsFrom[node]
	if !up {
		return nil, errors.New("connection refused")
	} else if time.Now().Before(from) {
		return nil, nil
	}
	return []string{m.known[len(m.known)-1].ID}, nil
}

// Catches a new etcd member that exits because the peer that it asks has not applied its addition.
func TestANewMemberStartsOnceItsPeersListIt(t *testing.T) {
	for name, c := range map[string]struct {
		lag, wait time.Duration
	}{
		"a peer lags":               {3 * admitRetryDelay, 3 * admitRetryDelay},
		"a peer does not catch up":  {time.Hour, maxListedWait},
		"the peers already list it": {0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				m := &laggingMembers{listsFrom: map[string]time.Time{"n1": begun, "n3": begun.Add(c.lag)}}
				require.NoError(t, Admit(t.Context(), m, []Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}, Node{ID: "n4"}))
				require.Equal(t, c.wait, time.Since(begun), "in virtual time")
			})
		})
	}
}
