package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestTheRunWaitsForTheExitOfANodeThatFellSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, r := new(loop), &running{logs: &logWatch{remote: new(remoteLog)}}
		r.loop, l.monitor, l.timeline.Final = l, newMonitor(), 1
		l.exits.responses = responses{"n1": {sent: []time.Duration{time.Second}}}
		wait := func(status string) time.Duration {
			r.clock, l.monitor.last["n1"] = time.Now(), record.Observation{Error: status}
			r.awaitLastExits(t.Context())
			return time.Since(r.clock)
		}
		require.Zero(t, wait(""))
		require.Equal(t, time.Second+maxExitDelay, wait("refused"))
		l.exits.incidents = []record.Incident{{Node: "n1", At: 2 * time.Second, Exit: new(record.Exit)}}
		require.Zero(t, wait("refused"))
	})
}
