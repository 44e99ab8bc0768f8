//go:build linux

package tree

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/netns/pid1"
)

// Catches a pause that returns while a child, which the first scan did not list yet, has still to stop.
func TestAPauseWaitsForAChildThatWasForkedDuringTheScan(t *testing.T) {
	parent := Process{Dir: "/proc/2", Stopped: true}
	scans := [][]Process{
		{parent},
		{parent, {Dir: "/proc/3"}},
		{parent, {Dir: "/proc/3", Stopped: true}},
	}
	p := &Tree{Node: &pid1.Node{Process: &os.Process{Pid: 1}}, output: &output{}}
	p.life.Processes = func(int) ([]Process, error) {
		scan := scans[0]
		if len(scans) > 1 {
			scans = scans[1:]
		}
		return scan, nil
	}

	now, err := p.awaitPaused(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2, now.Processes)
}
