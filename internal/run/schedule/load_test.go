package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

// Catches a focus that lasts as long as the outage does, which would make a slow cluster look unavailable.
func TestAFocusEndsSoonAfterHealingOrAtItsLimit(t *testing.T) {
	for _, healed := range []bool{true, false} {
		var notices []workload.NoticeKind
		load := loadShape{notify: func(kind workload.NoticeKind) { notices = append(notices, kind) }}
		end := 4 * time.Second
		load.set(strategy.Focus, end)
		if healed {
			load.healed(time.Second)
			end = time.Second + focusAfterHealing
		}
		load.endFocusAt(end - 1)
		require.Equal(t, []workload.NoticeKind{workload.FocusBegan}, notices)
		load.endFocusAt(end)
		require.Equal(t, []workload.NoticeKind{workload.FocusBegan, workload.FocusEnded}, notices)
	}
}

// Catches readers that stay slow while they are to find the damage of a script.
func TestAnAuditSpeedsUpOnlyTheReaders(t *testing.T) {
	var notices []workload.NoticeKind
	load := loadShape{notify: func(kind workload.NoticeKind) { notices = append(notices, kind) }, mayChangeRate: true}
	load.audit()
	load.set(strategy.Light, 0)
	load.audit()
	load.endLull()
	require.Equal(t, []workload.NoticeKind{workload.LightBegan, workload.LullBegan, workload.LightEnded,
		workload.LullEnded}, notices)
}

func TestAReplayRepeatsTheLoad(t *testing.T) {
	for recorded, want := range map[string][]workload.NoticeKind{
		"burst": {workload.BurstBegan}, "lull": {workload.LullBegan}, "light": {workload.LightBegan}, "steady": nil,
	} {
		var notices []workload.NoticeKind
		spec := defaultSpec(t, 3)
		spec.Adaptive, spec.Bursts = true, true
		spec.Recorded = []nemesis.Planned{{ID: 1, Fault: "kill-node", Brief: true, Load: recorded}}
		s := New(spec, Run{Notify: func(kind workload.NoticeKind) { notices = append(notices, kind) }})
		s.Begin(Baseline{})
		step, _ := s.Next(s.Lanes()[0], time.Second)
		require.NotNil(t, step)
		require.Equal(t, want, notices, recorded)
	}
}
