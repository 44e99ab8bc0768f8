package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestALoadReturnsToAnObjectThatRefused(t *testing.T) {
	for f, d := range map[history.F]Definition{history.Acquire: lockWorkload, history.Release: lockWorkload,
		history.Trim: retentionWorkload, history.Purge: retentionWorkload} {
		for _, lasting := range []bool{false, true} {
			load := d.Load(Options{Seed: 1, Nodes: []string{"n1"}, Varied: true, Until: time.Hour,
				Capabilities: Capabilities{RevisionCapabilities: RevisionCapabilities{Trim: true, Purge: true}}})
			key, refusals, now := "", 0, time.Duration(0)
			for ; now < time.Minute && (key == "" || load.(Confirmer).Confirming()); now += 10 * time.Millisecond {
				next := load.Next(now)
				if next.Kind != Invoke {
					continue
				}
				e := next.Op.Invocation(now)
				e.Type, e.Revision = history.OK, uint64(now)+1
				if e.F == f && now > time.Second && (key == "" || lasting && e.Key == key) {
					key, refusals, e.Type, e.Error = e.Key, refusals+1, history.Fail, "no"
				}
				load.Completed(e)
			}
			require.Equal(t, lasting, refusals > maxRetries, f)
			require.Equal(t, lasting, now > suspectTime, f)
			require.Less(t, now, time.Minute, f)
		}
	}
}
