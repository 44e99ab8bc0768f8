package schedule

import (
	"time"

	"coup/nemesis/strategy"
	"coup/workload"
)

// A loadShape changes the workload as the current move asks for; see strategy.Load.
type loadShape struct {
	notify        func(workload.NoticeKind)
	mayChangeRate bool // the user has not chosen the rate

	current     strategy.Load
	burst, lull bool
	light       bool
	lullFollows bool          // the current move has begun with a burst
	focusUntil  time.Duration // when the focus ends at the latest; 0 if there is none
}

// set replaces the load of the previous move. A focus lasts until focusLimit at most.
func (s *loadShape) set(load strategy.Load, focusLimit time.Duration) {
	s.setRate(&s.burst, load == strategy.Burst, workload.BurstBegan, workload.BurstEnded)
	s.setRate(&s.lull, load == strategy.Lull, workload.LullBegan, workload.LullEnded)
	s.setRate(&s.light, load == strategy.Light, workload.LightBegan, workload.LightEnded)
	s.current, s.lullFollows = load, load == strategy.Burst
	s.endFocusAt(workload.Never)
	if load == strategy.Focus {
		s.focusUntil = focusLimit
		s.notify(workload.FocusBegan)
	}
}

// follow changes the load within a move. A lull follows that move if it has had a burst.
func (s *loadShape) follow(load strategy.Load, focusLimit time.Duration) {
	if hadBurst := s.lullFollows; load != s.current {
		s.set(load, focusLimit)
		s.lullFollows = s.lullFollows || hadBurst
	}
}

// healed lets a focus end soon after its fault. A lull follows a burst, because the next snapshot would replace the one
// that the burst has brought about before a follow-up could test it.
func (s *loadShape) healed(now time.Duration) {
	if s.lullFollows {
		s.setRate(&s.lull, true, workload.LullBegan, workload.LullEnded)
	}
	s.focusUntil = min(s.focusUntil, now+focusAfterHealing)
}

// endFocusAt ends a focus whose time is over at now.
func (s *loadShape) endFocusAt(now time.Duration) {
	if s.focusUntil != 0 && now >= s.focusUntil {
		s.focusUntil = 0
		s.notify(workload.FocusEnded)
	}
}

func (s *loadShape) endBurst() { s.setRate(&s.burst, false, workload.BurstBegan, workload.BurstEnded) }

// audit turns a light phase into a lull, so that the readers check the nodes at their full rate.
func (s *loadShape) audit() {
	if s.light {
		s.setRate(&s.lull, true, workload.LullBegan, workload.LullEnded)
		s.setRate(&s.light, false, workload.LightBegan, workload.LightEnded)
	}
}

// endLull ends a lull or a light phase.
func (s *loadShape) endLull() {
	s.setRate(&s.lull, false, workload.LullBegan, workload.LullEnded)
	s.setRate(&s.light, false, workload.LightBegan, workload.LightEnded)
}

// setRate begins or ends a change of the rate.
func (s *loadShape) setRate(active *bool, on bool, began, ended workload.NoticeKind) {
	if on = on && s.mayChangeRate; on == *active {
		return
	}
	if *active = on; on {
		s.notify(began)
	} else {
		s.notify(ended)
	}
}
