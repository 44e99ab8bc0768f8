package crashimage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

func TestOnlyDiskFaultsThatMayLoseDataExcludeImages(t *testing.T) {
	for fault, periods := range map[string]int{"stall-leader": 0, "slow-fsync": 0, "fail-fsync": 1} {
		install := nemesis.Event{ID: 1, Fault: fault, Phase: nemesis.Install, Start: time.Second,
			Result: nemesis.ResultInstalled, Targets: []string{"n1"}}
		require.Len(t, Excluded([]nemesis.Event{install}), periods, fault)
	}
}
