package batch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAShortNight(t *testing.T) {
	text, err := Text("nightly")
	require.NoError(t, err)
	p, err := Read("nightly", text)
	require.NoError(t, err)
	p.Budget = 3 * time.Minute
	require.Empty(t, p.Shorten())
	require.Error(t, p.Fits())

	p.Adaptation = Adaptation{Env: "netns", Fit: true}
	p.UseEnvironment()
	warning := p.Shorten()
	require.Contains(t, warning, "only 3 of its 16 cells")
	require.Contains(t, p.Warnings(), warning)
	require.NoError(t, p.Fits())
	var environments []string
	for _, c := range p.Cells {
		environments = append(environments, c.Command[0]+" "+c.spec().Value("env"))
		require.NotContains(t, c.Name, "auto")
	}
	require.Equal(t, []string{"sweep ", "run netns", "run netns"}, environments)
}
