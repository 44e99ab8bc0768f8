package runner

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/results/rundir"
)

// Catches a live page that shows a run only from the moment it is opened, and one whose data grows with the length of
// the run.
func TestProgressIsWrittenToTheRunDirectory(t *testing.T) {
	k := &publisher{Observer: Silent{}, dir: t.TempDir()}
	stands := func(second int) (now struct {
		Now  time.Duration `json:"now_ns"`
		Past []point       `json:"past"`
	}) {
		k.last = time.Time{}
		k.Progress(Progress{Now: time.Duration(second) * time.Second, Rate: float64(second)})
		if second%20 != 1 { // reading the file is slow
			now.Now = time.Duration(second) * time.Second
			now.Past = k.past
			return now
		}
		text, err := os.ReadFile(filepath.Join(k.dir, rundir.FileLive))
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(text, &now))
		return now
	}
	for second := 1; second <= 3*maxPoints; second++ {
		now := stands(second)
		require.Less(t, len(now.Past), maxPoints)
		require.Equal(t, now.Now, now.Past[len(now.Past)-1].Now)
		require.Equal(t, time.Second, now.Past[0].Now)
	}
	require.Len(t, stands(1).Past, 1, "of the next window of a soak")
}
