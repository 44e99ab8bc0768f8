package launch

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/internal/campaign/replay"
	"coup/internal/campaign/soak"
	"coup/internal/command/testbed"
	"coup/internal/judge/recurrence"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// windowPrefix matches what a soak adds to the key prefix of a window.
var windowPrefix = regexp.MustCompile(`w\d+-$`)

// agingSoak returns the soak that brings a new cluster to the age of the recorded one, and then plays its faults.
func (r *Replay) agingSoak(ctx context.Context, e testbed.Environment, budget time.Duration) (s soak.Soak, err error) {
	last := r.fork()
	if err := last.follow(r.Recording.AgedScript(budget)); err != nil {
		return s, err
	}
	w, aging := r.Recording.Info.Window, r.fork().run
	o := &aging.Options
	o.Schedule, o.Repeated, o.Reproduce = nil, nil, false
	o.Duration, o.Faults, o.Required = w.Duration, w.Faults, w.Required
	o.KeyPrefix = windowPrefix.ReplaceAllString(o.KeyPrefix, "")
	if r.Seed == nil {
		o.Seed = w.Seed
	}
	aging.Selected = nil
	if len(w.Faults) > 0 {
		if aging.Selected, err = catalogue.Parse(strings.Join(w.Faults, ","), systems.Faults(aging.System)...); err != nil {
			return s, err
		}
	}
	dryRun := e.DryRun(ctx, o.Nodes, aging.System)
	aging.Selected = slices.DeleteFunc(aging.Selected, func(f nemesis.Fault) bool { // it may be another environment
		return f.Check(dryRun) != nil || o.Excludes(f) != nil
	})
	return soak.Soak{Setup: aging.setup(e, runner.Silent{}), Window: w.Length, Always: w.Always,
		WindowEnded: func(soak.Window) {},
		Replay:      &soak.Replay{Age: r.Recording.Age, Last: last.run.setup(e, nil)}}, nil
}

// reproduceAged runs the result of agingSoak.
func (r *Replay) reproduceAged(stopCtx, killCtx context.Context, s soak.Soak) (replay.Result, error) {
	var unmet []string
	unchanged := false
	s.Replay.Doubt = func(dir string) (doubt string) {
		unmet, doubt = r.Recording.Doubts(dir)
		verdict, _ := rundir.LoadVerdict(dir) // without one, the soak does not pass
		if unchanged = doubt == "" && len(verdict.DistinctFailures) == 0 && r.unchanged(dir); unchanged {
			return replay.Result{Unchanged: true}.String()
		}
		return doubt
	}
	soaked, err := s.Run(stopCtx, killCtx)
	if _, ok := errors.AsType[*rundir.UnwrittenError](err); err != nil && !ok {
		return replay.Result{}, err
	}
	conclusion := runner.Conclusion{Report: soaked.Whole, Dir: soaked.Dir, Unwritten: err}
	// As for any replay, the result is a single run if one can stand for the whole.
	if n := len(soaked.Windows); n > 0 && soaked.Windows[n-1].Dir != "" {
		if last := soaked.Windows[n-1]; last.Report.Verdict == soaked.Verdict {
			conclusion.Report, conclusion.Dir = last.Report, last.Dir
		}
	}
	result, err := replay.Exact(r.Recording.Failure).Try(replay.Trial{Change: recurrence.AnotherBuild},
		func(replay.Script) (runner.Conclusion, error) { return conclusion, nil })
	if lacks := soaked.Age.Lacks(s.Replay.Age); unmet == nil && lacks != "" && result.Match == recurrence.NoFailure {
		unmet = []string{replay.TooYoung + lacks}
	}
	result.Unmet = unmet
	result.Unchanged = unchanged && result.Match == recurrence.NoFailure
	return result, err
}
