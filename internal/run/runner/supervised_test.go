package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/nemesis"
)

func TestAFaultCountsOnlyUntilItsFirstLapse(t *testing.T) {
	zero := time.Now()
	partition := nemesis.Outcome{Targets: []string{"n1"}, Links: []cluster.Link{{From: "n1", To: "n2"}}}
	for i, c := range []struct {
		fault   string
		outcome nemesis.Outcome
		lapse   cluster.Lapse
		to      time.Duration
	}{
		{"one-way", partition, cluster.Lapse{Node: "n2", Network: true}, 5},
		{"one-way", partition, cluster.Lapse{Node: "n3", Network: true}, 10},
		{"one-way", partition, cluster.Lapse{Node: "n1", Process: true}, 10},
		{"pause-leader", nemesis.Outcome{Targets: []string{"n1"}}, cluster.Lapse{Node: "n1", Process: true}, 5},
		{"kill-leader", nemesis.Outcome{Targets: []string{"n1"}}, cluster.Lapse{Node: "n1", Network: true}, 10},
	} {
		install := nemesis.Event{ID: 1, Fault: c.fault, Phase: nemesis.Install, End: 1, Outcome: c.outcome}
		heal := nemesis.Event{ID: 1, Fault: c.fault, Phase: nemesis.Heal, Start: 10, End: 11}
		c.lapse.From = zero.Add(5)
		heal.Lapses = lapsesOf(install, heal, zero, []cluster.Lapse{c.lapse})
		faults, err := judge.JoinFaults([]nemesis.Event{install, heal})
		require.NoError(t, err)
		require.Equal(t, c.to, faults[0].To, "case %d", i)
	}
}

func TestTimeWithoutAConnectionIsOneStall(t *testing.T) {
	var s stallDetector
	var now time.Duration
	s.alsoWhile(func() bool { return now > 2*wakeEvery && now <= 5*wakeEvery })
	for now = wakeEvery; now < 10*wakeEvery; now += wakeEvery {
		s.note(now, now)
	}
	spans, _ := s.seen()
	require.Equal(t, []record.Span{{From: 2 * wakeEvery, To: 5 * wakeEvery}}, spans)
}
