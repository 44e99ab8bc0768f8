package command

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSilentBuildShowsElapsedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown []string
		report, stop := repeatProgress(func(_ time.Duration, text string) { shown = append(shown, text) })
		report("downloading")
		time.Sleep(2500 * time.Millisecond)
		report("compiling")
		time.Sleep(time.Second)
		stop()
		time.Sleep(time.Minute)
		require.Equal(t,
			[]string{"downloading", "downloading [1s]", "downloading [2s]", "compiling [2s]", "compiling [3s]"}, shown)
	})
}

func TestCachedBuildShowsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, stop := repeatProgress(func(_ time.Duration, text string) { t.Errorf("showed %q", text) })
		time.Sleep(time.Minute)
		stop()
	})
}
