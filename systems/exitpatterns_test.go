package systems_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

func TestServerAddsAllItsExitPatterns(t *testing.T) {
	server := &systems.Server{Exits: systems.ExitPatterns{Broken: []string{"bad log"}, Crashed: []string{"BUG:"},
		Refused: []string{"Quota Exceeded"}, Begins: "starting", ReignOver: "exit status 4"}}
	common := systems.CommonExitPatterns()
	require.Equal(t, systems.ExitPatterns{
		Broken:  append([]string{"bad log"}, common.Broken...),
		Crashed: append([]string{"BUG:"}, common.Crashed...),
		// Log lines are converted to lower case before they are matched against these.
		Refused: append([]string{"quota exceeded"}, common.Refused...),
		Begins:  "starting", ReignOver: "exit status 4",
	}, systems.ExitPatternsOf(server))
	require.Equal(t, []string{"Quota Exceeded"}, server.Exits.Refused)
	require.Equal(t, common, systems.ExitPatternsOf(&systems.Server{}))
}

// A soak limits leadership by default if the system has a ReignOver pattern, so such a Server must accept the limit.
func TestServerAcceptsALeadershipLimitOnlyWithItsExitStatus(t *testing.T) {
	settings := systems.Settings{Cluster: cluster.Options{MaxReign: 6 * time.Second}}
	server := &systems.Server{SystemName: "store"}
	require.ErrorContains(t, server.Check(settings), "--max-leadership: store does not support")
	server.Exits.ReignOver = "exit status 4"
	require.NoError(t, server.Check(settings))
}
