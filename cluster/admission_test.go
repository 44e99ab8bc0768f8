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
	additions int
	known     []Node // a listing can name only these
}

func (*laggingMembers) AddedFirst() bool { return true }
func (*laggingMembers) Close()           {}

func (m *laggingMembers) Administer(nodes []Node) Administrator {
	m.known = nodes
	return m
}

func (m *laggingMembers) Add(context.Context, string, Node) error {
	m.additions++
	return nil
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

// failingMembers is software whose first node answers every addition with an error of unknown outcome.
type failingMembers struct {
	laggingMembers
	applies bool // the first node applies the addition nevertheless
	asked   []string
}

func (m *failingMembers) Administer([]Node) Administrator { return m }

func (m *failingMembers) Add(_ context.Context, node string, _ Node) error {
	m.asked = append(m.asked, node)
	if node == "n1" {
		return errors.New("internal error")
	}
	return nil
}

func (m *failingMembers) Members(context.Context, string, bool) ([]string, error) {
	if m.applies || len(m.asked) > 1 {
		return []string{"n4"}, nil
	}
	return nil, nil
}

func TestAdmissionContinuesAtAnotherNodeAfterAnyError(t *testing.T) {
	for applies, asked := range map[bool][]string{false: {"n1", "n2"}, true: {"n1"}} {
		m := &failingMembers{applies: applies}
		require.NoError(t, Admit(t.Context(), m, []Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}, Node{ID: "n4"}))
		require.Equal(t, asked, m.asked)
	}
	require.EqualError(t, Admit(t.Context(), &failingMembers{}, []Node{{ID: "n1"}}, Node{ID: "n4"}), "internal error")
}

// Catches a new etcd member that exits because the peer that it asks has not applied its addition.
func TestANewMemberStartsOnceItsPeersListIt(t *testing.T) {
	for name, c := range map[string]struct {
		lag, wait time.Duration
		additions int
	}{
		"a peer lags":               {3 * admitRetryDelay, 3 * admitRetryDelay, 1},
		"the caller has added it":   {3 * admitRetryDelay, 3 * admitRetryDelay, 0},
		"a peer does not catch up":  {time.Hour, maxListedWait, 1},
		"the peers already list it": {0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, begun := t.Context(), time.Now()
				if c.additions == 0 {
					ctx = WithoutAdmission(ctx)
				}
				m := &laggingMembers{listsFrom: map[string]time.Time{"n1": begun, "n3": begun.Add(c.lag)}}
				require.NoError(t, Admit(ctx, m, []Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}, Node{ID: "n4"}))
				require.Equal(t, c.wait, time.Since(begun), "in virtual time")
				require.Equal(t, c.additions, m.additions)
			})
		})
	}
}
