package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a crash that is mistaken for a requested stop, and the reverse.
func TestCleanExitCodes(t *testing.T) {
	for _, c := range []struct {
		stop Stop
		code int
		want bool
	}{
		{Stop{}, 0, true}, {Stop{}, 143, true}, {Stop{}, 130, false}, {Stop{}, 1, false}, {Stop{}, 139, false},
		{Stop{Signal: "INT"}, 130, true}, {Stop{Signal: "INT"}, 143, false},
		{Stop{Codes: []int{0, 3}}, 3, true}, {Stop{Codes: []int{0, 3}}, 143, false},
	} {
		require.Equal(t, c.want, c.stop.IsCleanExit(c.code), "%+v", c)
	}
}
