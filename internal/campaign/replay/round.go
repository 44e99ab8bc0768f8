package replay

import (
	"cmp"
	"fmt"

	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/strategy"
)

// stepTexts describes each kind of step, given its node and how long it is held.
var stepTexts = map[nemesis.StepKind]string{
	nemesis.StepPartition: "partition %s, and reconnect it %s",
	nemesis.StepKill:      "kill %s, and restart it %s",
	nemesis.StepPause:     "pause %s, and resume it %s",
	nemesis.StepDepose:    "partition %s until it has a successor, and reconnect it %s",
	nemesis.StepElect:     "partition the nodes until %s is elected, and reconnect them %s",
	nemesis.StepRemove:    "remove %s from the members, and add it again %s",
	nemesis.StepHold:      "hold messages from and to %s, and deliver them %s",
	nemesis.StepReset:     "discard some responses of %[1]s",
	nemesis.StepMaintain:  "run %[3]s on %[1]s repeatedly, and stop %[2]s",
	nemesis.StepLoad:      "slow the clients down, and speed them up %[2]s",
	nemesis.StepIdle:      "stop the clients, and resume them %[2]s",
}

// roundSteps describes the script of a round. Its times count from the start of the round.
func roundSteps(p nemesis.Planned, powerLoss bool) (all []Step) {
	for _, s := range p.Round.Steps {
		node := nodeOf(s)
		when := fmt.Sprintf("%.1f s into a round", s.At.Seconds())
		if cause := p.Round.Cause(s); cause != nil {
			when += fmt.Sprintf(", %d ms after %s", s.Wait.Milliseconds(), eventOf(*cause))
		}
		if text, acts := stepTexts[s.Kind]; acts {
			arguments := []any{node, heldFor(s)}
			if s.Kind == nemesis.StepMaintain {
				arguments = append(arguments, s.Operation)
			}
			text = when + ", " + fmt.Sprintf(text, arguments...) + "." + details(s, powerLoss)
			all, when = append(all, Step{ID: p.ID, Fault: p.Fault, Text: text}), "As it returns"
		}
		if s.Kind == nemesis.StepElect || s.Kind == nemesis.StepMaintain {
			when = "Meanwhile"
		}
		for _, c := range s.Crashes {
			point, then := "a file operation", "Restart it."
			if c.Point != "" {
				point = fmt.Sprintf("%q", c.Point)
			}
			if c.Skip > 0 {
				point += fmt.Sprintf(" (call number %d)", c.Skip+1)
			}
			if c.Mode == crashpoint.Stall {
				then = "Release it within a second or so."
			}
			text := fmt.Sprintf("%s, %s. %s", when, fmt.Sprintf(cmp.Or(modes[c.Mode], "stop %s at %s"), node, point), then)
			all, when = append(all, Step{ID: p.ID, Fault: p.Fault, Point: c.Point, Text: text}), "While it recovers"
		}
	}
	return all
}

func nodeOf(s nemesis.Step) string {
	return cmp.Or(map[int]string{nemesis.RankLeader: "the current leader", 0: "the first leader"}[s.Rank],
		fmt.Sprint("follower ", s.Rank))
}

// eventOf describes the moment of a step to which others react.
func eventOf(s nemesis.Step) string {
	switch s.Kind {
	case nemesis.StepDepose, nemesis.StepElect:
		return "the election"
	case nemesis.StepRemove:
		return "the membership request"
	case nemesis.StepMaintain:
		return "the start of " + s.Operation
	}
	return "the return of " + nodeOf(s)
}

func heldFor(s nemesis.Step) string {
	switch {
	case s.Writes > 0:
		return fmt.Sprintf("after %s or %s", format.Of(s.Writes, "write"), roughly(s.Hold))
	case s.Hold == 0:
		return "at once"
	}
	return roughly(s.Hold) + " later"
}

func details(s nemesis.Step, powerLoss bool) (text string) {
	if s.Kind == nemesis.StepKill && powerLoss {
		text += " Discard its unsynced data."
	}
	if s.Restart {
		text += " Kill and restart it before it is reconnected."
	}
	if s.OneWay {
		text += " Block only what it sends."
	}
	if s.Minority {
		text += " Leave it a minority of its followers."
	}
	if s.Load == strategy.Focus {
		text += " Send the writes to it meanwhile."
	}
	return text
}
