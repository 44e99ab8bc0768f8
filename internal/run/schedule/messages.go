package schedule

import (
	"slices"
	"time"

	"coup/nemesis/strategy"
)

func init() {
	// The fallback stays last.
	builtIn = slices.Insert(builtIn, len(builtIn)-1, messageStrategies...)
}

// messageStrategies are the built-in strategies for bugs that need a late or lost message.
var messageStrategies = []strategy.Strategy{
	{
		Name: "late message", Share: 18, Length: 2 * time.Second, Opening: 2,
		First: []move{{Fault: "late-after-election", Weight: 2}, {Fault: "late-after-restart"}}, Episode: deliverLate,
	},
	{
		Name: "late message after a snapshot", Share: 6, Length: 4 * time.Second, Opening: -1,
		First: []move{{Fault: "late-after-snapshot", Load: strategy.Burst}}, Episode: deliverLate,
	},
	{
		Name: "lost response", Share: 9, Length: time.Second,
		First: []move{{Fault: loseResponse, Weight: 2}, {Fault: "reset-connection"}},
		Episode: func(d dice, first move) []move {
			// Injection ends with the first loss. The other traps need a moment, and so do the retries.
			first.Hold.AtLeast = 300*time.Millisecond + d.UpTo(400*time.Millisecond)
			if d.Opening {
				return []move{first}
			}
			return append([]move{first}, strategy.Pick(d, nil, nil, hitNewLeader(d))...)
		},
	},
}

// deliverLate holds a fault with late messages until newer writes have overtaken them. A late message may damage only a
// node's log, which shows after that node has restarted or the leader has changed. Any node may be the receiver.
func deliverLate(d dice, first move) []move {
	first.Hold = hold{AtLeast: d.UpTo(400 * time.Millisecond), Writes: strategy.Pick(d, 1, 4, 12)}
	restartAll := []move{{Fault: "kill-all", After: strategy.WhenServing, Delay: d.UpTo(200 * time.Millisecond)}}
	switch {
	case !d.Opening:
		return append([]move{first}, strategy.Pick(d, nil, nil, killAgain(d), restartAll, hitNewLeader(d))...)
	case first.Fault == "late-after-election": // messages from an earlier term are the likeliest to be mishandled
		return append([]move{first}, restartAll...)
	}
	return []move{first}
}
