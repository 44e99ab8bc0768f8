package player_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/faulttest"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

func TestAGeneratorOfScriptsShowsOne(t *testing.T) {
	for name, step := range map[string]script.Form{"combination": script.RequireWrite, "change-roles": script.RequireCatchUp} {
		lines := player.ExampleOf(faulttest.Find(name))
		s, err := script.Parse(strings.Join(lines, "\n"))
		require.NoError(t, err, name)
		require.True(t, s.Has(step), lines)
		require.Equal(t, lines, player.ExampleOf(faulttest.Find(name)), "it is always the same")
	}
	require.Empty(t, player.ExampleOf(faulttest.Find("kill-leader")))
}
