package archive

import (
	"os"
	"time"
)

// A Pruning selects old runs to remove. It never selects a run that is in progress.
type Pruning struct {
	Keep       int       // how many of the newest runs stay
	Until      time.Time // runs that started later stay
	OnlyPassed bool
	DryRun     bool // only report the runs
}

// Apply removes the selected runs from a results directory, and calls onRemoved after each.
func (p Pruning) Apply(results string, onRemoved func(Run)) (removed, left int, err error) {
	runs, err := List(results)
	if err != nil {
		return 0, 0, err
	}
	for i, r := range runs {
		if i < p.Keep || r.Started.After(p.Until) || r.Verdict == UnderWay || p.OnlyPassed && r.Failed() {
			continue
		}
		if !p.DryRun {
			if err = os.RemoveAll(r.Dir); err != nil {
				break
			}
		}
		removed++
		onRemoved(r)
	}
	return removed, len(runs) - removed, err
}
