package workload

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a workload that blocks a mutex for good by abandoning it, and one that never tests the expiry of a lease.
func TestOnlyLocksWithFencingTokensAreAbandoned(t *testing.T) {
	for name, c := range map[string]struct {
		result func(i int) history.Value
		want   bool
	}{
		"tokens":          {func(i int) history.Value { return history.Int(i) }, true},
		"quoted tokens":   {func(i int) history.Value { return history.Text(fmt.Sprint(i)) }, true},
		"handles":         {func(i int) history.Value { return history.Text(fmt.Sprint("h", i)) }, false},
		"decimal handles": {func(i int) history.Value { return history.Text(fmt.Sprint(i * i * 7919 % 99991)) }, false},
	} {
		load, abandoned := lockWorkload.Load(Options{Nodes: []string{"n1"}}), false
		for i := range 2000 {
			now := time.Duration(i) * time.Second
			if next := load.Next(now); next.Kind == Invoke {
				done := next.Op.Invocation(now)
				done.Type, done.Value, abandoned = history.OK, c.result(i), abandoned || next.Op.Last
				load.Completed(done)
			}
		}
		require.Equal(t, c.want, abandoned, name)
	}
}
