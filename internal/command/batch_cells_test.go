package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/campaign/batch"
)

func TestOnlyAFixedScheduleWithCrashPointsGetsTimeForThem(t *testing.T) {
	for line, searches := range map[string]bool{
		"run --env=netns --faults=crash-point,kill-leader": true, "run --env=netns --faults=kill-leader": false,
		"run --env=netns": false, "run --env=sim": false, "soak --env=netns": false,
	} {
		cells := []batch.Cell{{Command: strings.Fields(line)}}
		require.NoError(t, testApp().checkCells(t.Context(), cells), line)
		require.Equal(t, searches, cells[0].CrashPoints, line)
	}
}
