package crashimage

import (
	"slices"
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/internal/faultspec"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// damageRule ends a damage with the restart after a power loss, because the run itself checks that recovery.
var damageRule = excuses.DamageRule{Refused: true,
	Verified: func(_ string, loss record.Fault) time.Duration { return loss.Cleared }}

// Excluded returns the periods of a run in which a correct system need not survive a power loss of all nodes, because
// of a fault.
func Excluded(events []nemesis.Event) (periods []record.Span) {
	// The verdict reports a malformed record.
	faults, _ := judge.JoinFaults(slices.DeleteFunc(slices.Clone(events),
		func(e nemesis.Event) bool { return e.FirstStart }))
	damages := damageRule.Damages(faults)
	for _, e := range events {
		if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped || e.FirstStart {
			continue
		}
		f, period := catalogue.Recorded(e), record.Span{From: e.Start, To: healed(events, e.ID)}
		switch files := catalogue.EffectOf(e).Files; {
		case damageRule.MayDamage(files), player.RecordsActions(f):
			for _, d := range damages {
				if d.Fault.ID == e.ID {
					period.To = max(period.To, d.To)
				}
			}
		case f.Custom && f.Class != nemesis.ClassNetwork: // it may have stopped something that the recovery needs
		case files == faultspec.FilesDelayed, f.UsesCrashPoints, f.Scenario == nemesis.UnderLoad,
			slices.Equal(f.Wants(), []nemesis.Evidence{nemesis.OfDeath}),
			f.Class == nemesis.ClassNetwork, f.Class == nemesis.ClassProcess, f.Class == nemesis.ClassMessages:
			continue
		}
		periods = append(periods, period)
	}
	return periods
}

// healed returns when a fault was verified to be healed, or record.Never.
func healed(events []nemesis.Event, id int) time.Duration {
	for _, e := range events {
		if e.ID == id && e.Result == nemesis.ResultHealed {
			return e.End
		}
	}
	return record.Never
}

// usable reports whether the traces cover an instant, and no excluded period does.
func (e *explorer) usable(at time.Time) bool {
	since := at.Sub(e.Clock)
	return !at.After(e.end) &&
		!slices.ContainsFunc(e.Excluded, func(s record.Span) bool { return s.From < since && since < s.To })
}

// noteExcluded tells the user if faults have left most of the recorded workload without images.
func (e *explorer) noteExcluded() {
	const samples = 100
	loaded, excluded := e.Clock.Add(e.Timeline.Load), 0
	for i := 1; i <= samples && e.end.After(loaded); i++ {
		if !e.usable(loaded.Add(e.end.Sub(loaded) / samples * time.Duration(i))) {
			excluded++
		}
	}
	if excluded > samples/2 {
		e.note("About %d%% of the workload has no crash images, because of faults after which a correct system need not "+
			"survive a power loss.", excluded)
	}
}

// lastUsable returns the latest usable instant up to a time.
func (e *explorer) lastUsable(at time.Time) time.Time {
	if at.After(e.end) {
		at = e.end
	}
	for range e.Excluded {
		for _, s := range e.Excluded {
			if since := at.Sub(e.Clock); s.From < since && since < s.To {
				at = e.Clock.Add(s.From)
			}
		}
	}
	return at
}

// mayInheritDamage reports whether the failure of the run may have damaged the files by an instant.
func (s *Setup) mayInheritDamage(at time.Time) bool {
	return s.Intact > 0 && at.Sub(s.Clock) > s.Intact
}

// beforeWorkload reports whether an instant belongs to the first start.
func (s *Setup) beforeWorkload(at time.Time) bool { return at.Sub(s.Clock) <= s.Timeline.Load }
