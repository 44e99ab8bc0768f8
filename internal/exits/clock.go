package exits

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/nemesis"
)

// A skew is a period in which a fault made a node's clock wrong.
type skew struct {
	fault    string
	offset   time.Duration // the largest; unbounded if the clock ran at a wrong rate
	from, to time.Duration // to is Never until the fault is healed
}

// A node may notice a wrong clock only after the fault is healed, which is another jump. An exit is attributed to the
// clock for clockDelay after that, or for maxExitDelay if the node's last log lines mention its clock.
const clockDelay = 3 * time.Second

// recordSkew records the clocks that a fault changed or restored.
func (l Lives) recordSkew(e nemesis.Event) {
	for _, node := range e.Targets {
		all := l.skews[node]
		set, skewed := e.Clocks[node]
		switch n := len(all); {
		case e.Phase == nemesis.Heal && n > 0 && all[n-1].fault == e.Fault:
			all[n-1].to = min(all[n-1].to, e.End)
		case e.Phase == nemesis.Install && skewed && set.Rate != 0:
			l.skews[node] = append(all, skew{e.Fault, math.MaxInt64, e.Start, checker.Never})
		case e.Phase == nemesis.Install && skewed:
			l.skews[node] = append(all, skew{e.Fault, set.Jump.Abs() + set.Strobe, e.Start, checker.Never})
		}
	}
}

// skewAt returns the clock fault that may have made a node exit. Its name is empty if there is none.
func (l Lives) skewAt(e Exit) skew {
	delay := clockDelay
	if e.mentionsClock() {
		delay = maxExitDelay
	}
	for _, s := range slices.Backward(l.skews[e.Node]) {
		if s.from <= e.at && e.at-delay <= s.to {
			return s
		}
	}
	return skew{}
}

func (e Exit) mentionsClock() bool {
	return refusal(e.Log[max(0, len(e.Log)-maxExcerptLines):], []string{"clock"}) != ""
}

// mayGuardClock reports whether an exit could be deliberate. A guard exits, throws an exception, or logs its reason and
// aborts. It does not fail with a runtime error or find its state corrupt.
func (r Rules) mayGuardClock(e Exit) bool {
	aborted := strings.HasPrefix(e.Exit, "signal: aborted") || e.Exit == "exit status 134"
	return !r.NoClockGuard && !killed(e.Death) && !e.Told && !r.AsConfigured(e.Death) &&
		(!e.defective(r.Patterns) || aborted && e.mentionsClock() && find(e.Log, r.Patterns.Broken) == "")
}

// underSkew revises the finding for an exit during a clock fault. said describes the exit without judging it.
func (r Rules) underSkew(e Exit, text string, found checker.Reason) checker.Reason {
	if e.skew.fault == "" || found.Verdict == checker.Pass {
		return found
	}
	text = fmt.Sprintf("%s. %s had changed its clock", strings.TrimSuffix(text, "."), e.skew.fault)
	switch {
	case !r.mayGuardClock(e) || e.skew.offset <= r.MaxClockOffset:
		found.Text += fmt.Sprintf(" %s had changed its clock.", e.skew.fault)
	case r.MaxClockOffset > 0:
		found.Verdict, found.Details = checker.Pass, nil
		found.Text = fmt.Sprintf("%s stopped, as the system may: %s had changed its clock by more than %v.", e.Node,
			e.skew.fault, r.MaxClockOffset)
	default:
		found.Verdict = checker.Inconclusive
		found.Text = text + ". If nodes stop on purpose when their clock is wrong, declare the limit: set " +
			"max_clock_offset in the system file, or Server.MaxClockOffset."
	}
	return found
}
