package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

func TestAFollowUpOfARoundWaitsForARefusedKey(t *testing.T) {
	for _, round := range []*nemesis.Combination{nil, {}} {
		l := &loop{world: stoppedClock{}}
		p := &postponer{repeater: newRepeater("", nil), refused: map[bool][]time.Duration{},
			limit: func() deadline { return l.deadline(time.Hour) }}
		var now time.Duration
		write := func(key string, outcome history.Type) {
			now += time.Millisecond
			p.repeater.completed(workload.Op{}, &history.Op{F: history.Write, Key: key, In: history.Int(now), Asked: "n1",
				Node: "n1", Outcome: outcome, Invoke: now, Return: now + 1})
		}
		write("a", history.OK)
		for _, e := range []nemesis.Event{
			{ID: 1, Phase: nemesis.Install, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Combination: round}},
			{ID: 1, Phase: nemesis.Heal, End: now, Outcome: nemesis.Outcome{Result: nemesis.ResultHealed}},
		} {
			p.repeater.faulted(e)
			p.faulted(e)
		}
		write("b", history.OK)
		write("a", history.Fail)
		require.False(t, p.postpones(now, true), "a single refusal")
		write("a", history.Fail)
		write("b", history.OK)
		require.Equal(t, round != nil, p.postpones(now, true))
		write("a", history.OK)
		require.False(t, p.postpones(now, true))
	}
}

type stoppedClock struct{ World }

func (stoppedClock) Now() time.Duration { return 0 }
