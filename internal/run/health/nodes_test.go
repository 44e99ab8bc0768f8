package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload"
)

var threeNodes = []string{"n1", "n2", "n3"}

// refusedAtN1 returns a probe in its final check. All nodes have served, but n1 has then refused to read some keys.
func refusedAtN1(keys int) *Probe {
	p := New("registers", nil)
	p.Ask(threeNodes)
	for range 5 {
		for _, node := range threeNodes {
			p.Observe(workload.Op{}, history.Op{F: history.Read, Key: "served", Asked: node, Outcome: history.OK})
		}
	}
	for key := range keys {
		refuse(p, fmt.Sprint("k", key), 0)
	}
	p.Begin(0, Scope{Final: true})
	return p
}

func refuse(p *Probe, key string, now time.Duration) {
	p.Observe(workload.Op{}, history.Op{F: history.Read, Key: key, Asked: "n1", Outcome: history.Fail, Invoke: now,
		Return: now, Error: "connection refused"})
}

// ask runs the probe for a span, in which only the given node serves. It returns the nodes asked, by key.
func ask(p *Probe, from, to time.Duration, server string) map[string][]string {
	asked := map[string][]string{}
	for now := from; now < to; now += minPause {
		op, due := p.Due(now)
		if !due {
			continue
		}
		asked[op.Key] = append(asked[op.Key], op.Node)
		outcome := history.Fail
		if op.Node == server {
			outcome = history.OK
		}
		p.Observe(op, history.Op{F: op.F, Key: op.Key, Asked: op.Node, Outcome: outcome, Invoke: now, Return: now})
		p.Completed(history.Event{Type: outcome, Time: now})
	}
	return asked
}

// Catches a probe that keeps asking the node that refused.
func TestTheNodesAreAskedInTurn(t *testing.T) {
	p := refusedAtN1(1)
	require.Subset(t, ask(p, 0, time.Second, "n3")["k0"], threeNodes)
}

// Catches requests to a node that seems to serve only because its clients go elsewhere.
func TestAStoppedOrRemovedNodeIsNotAsked(t *testing.T) {
	for name, stop := range map[string]func(*Probe){
		"removed": func(p *Probe) { p.SetMembers([]string{"n1", "n3"}) },
		"exited":  func(p *Probe) { p.Exited("n2", time.Hour) },
	} {
		p := refusedAtN1(1)
		stop(p)
		asked := ask(p, 0, time.Second, "")["k0"]
		require.Contains(t, asked, "n3", name)
		require.NotContains(t, asked, "n2", name)
	}
}

// Catches an outage of the whole cluster that rests on one node, because the probe is busy with that node's older keys.
func TestABacklogDoesNotHideTheOtherNodes(t *testing.T) {
	p := refusedAtN1(20)
	ask(p, 0, time.Second, "n2")
	for range 5 {
		refuse(p, "late", time.Second)
	}
	require.Equal(t, []string{"n2"}, ask(p, time.Second, 2*time.Second, "n2")["late"])
}
