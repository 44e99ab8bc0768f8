package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches clients that keep requesting keys whose sessions have all ended, and so make a correct store look
// unavailable.
func TestClientsStartNewSessionsAfterAllExpired(t *testing.T) {
	const ended = 2 * time.Second
	g := ephemeralWorkload.Load(Options{Seed: 1, Nodes: []string{"n1"}, Rate: 100, Concurrency: 1, Until: Never})
	old, served := map[string]bool{}, time.Duration(0)
	for now := time.Duration(0); now < ended+2*maxRetryTime; now += 10 * time.Millisecond {
		next := g.Next(now)
		if next.Kind != Invoke {
			continue
		}
		e := next.Op.Invocation(now)
		e.Type = history.OK
		switch {
		case e.F == history.Read:
		case now < ended || len(old) == 0:
			if clear(old); e.F == history.Write {
				old[e.Key] = true
			}
		case old[e.Key]:
			e.Type = history.Fail
		default:
			served = now
		}
		g.Completed(e)
	}
	require.Greater(t, served, ended+maxRetryTime)
}

func TestRenewalsAreAClassOfWork(t *testing.T) {
	g := ephemeralWorkload.Load(Options{Seed: 1, Nodes: []string{"n1"}, Concurrency: 1, Varied: true, Until: Never})
	for now := time.Duration(0); now < time.Minute; now += time.Second {
		op := g.Next(now).Op
		require.Equal(t, op.F == history.Write && op.Value != history.Int(1), op.Class == classRenewal)
		e := op.Invocation(now)
		e.Type = history.OK
		g.Completed(e)
	}
}
