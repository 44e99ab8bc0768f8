package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// relieved plays periods in which the machine loses some shares of its time. It returns the rate after each.
func relieved(full float64, ofNodes bool, shares ...float64) (rates []int, warnings []string) {
	var now machineSample
	rate := full
	r := newRelief(full, func() machineSample { return now }, func(by float64) { rate *= by })
	lost := &now.stalled
	if ofNodes {
		lost = &now.starved
	}
	for _, share := range shares {
		for range 2 {
			now.at += reliefPeriod / 2
			*lost += time.Duration(share * float64(reliefPeriod/2))
			r.observed(nil)
		}
		rates = append(rates, int(rate+0.5))
	}
	return rates, r.warnings()
}

func TestTheLoadFollowsTheCPUTime(t *testing.T) {
	for _, ofNodes := range []bool{false, true} {
		rates, warnings := relieved(200, ofNodes, 0.6, 0.6, 0.6, 0.6, 0.2, 0, 0, 0)
		require.Equal(t, []int{200, 67, 25, 25, 25, 75, 200, 200}, rates)
		require.Equal(t, []string{"The machine lacked CPU time, so for 10s coup sent as few as 25 of 200 operations a " +
			"second."}, warnings)
	}
}

func TestShortOverloadsKeepTheLoad(t *testing.T) {
	rates, warnings := relieved(200, false, 0.9, 0.2, 0.9, 0, 0.3, 0.3, 0.3)
	require.Equal(t, []int{200, 200, 200, 200, 200, 200, 200}, rates)
	require.Empty(t, warnings)
}

func TestReliefNeverRaisesALowRate(t *testing.T) {
	rates, warnings := relieved(10, false, 0.9, 0.9, 0.9, 0)
	require.Equal(t, []int{10, 10, 10, 10}, rates)
	require.Empty(t, warnings)
}
