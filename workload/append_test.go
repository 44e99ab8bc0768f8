package workload

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a scan that is sent to a client that does not support scans, and phantoms that could never be observed
// because inserted keys are not scanned for, including once more at the end.
func TestScansRequireClientSupport(t *testing.T) {
	for _, knows := range []bool{false, true} {
		load := appendWorkload.Load(Options{Seed: 3, Nodes: []string{"n1"}, Scans: knows})
		scans, beside := 0, 0
		drive := func(g Generator) {
			for now := time.Duration(0); now < 20*time.Second; now += time.Millisecond {
				if next := g.Next(now); next.Kind == Invoke {
					text := next.Op.Value.(history.List).String()
					if strings.Contains(text, `["scan","k`) {
						scans++
					}
					if strings.Contains(text, `/1",1]`) {
						beside++
					}
					done := next.Op.Invocation(now)
					done.Type = history.OK
					g.Completed(done)
				}
			}
		}
		drive(load)
		require.Equal(t, knows, scans > 100 && beside > 3, "%d scans, %d first keys beside a list", scans, beside)
		scans = 0
		final := load.Final(FinalReadOptions{Nodes: []string{"n1"}})
		drive(final)
		require.Empty(t, final.Missing())
		require.Equal(t, knows, scans == final.Wanted())
	}
}
