package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
)

// fileCrashPoints is the file in a run's directory that lists the crash points.
const fileCrashPoints = "crash-points.txt"

// simulatedEnvironment is the environment of couptest.Simulate, in which a run must depend on nothing but its seed.
const simulatedEnvironment = "memory"

// crashPoints is the state of a run that uses crash points.
type crashPoints struct {
	coverage *crashpoint.Coverage // nil unless a fault uses crash points
	damaged  error                // why the coverage file was not used
	// firstStart holds the faults that act during the first start, and replayed holds their entries in a recorded
	// schedule.
	firstStart []nemesis.Fault
	replayed   []nemesis.Planned
}

// covered returns a copy of the faults with the run's crash point coverage attached.
func (c crashPoints) covered(faults []nemesis.Fault) []nemesis.Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		faults[i] = catalogue.WithCoverage(f, c.coverage)
	}
	return faults
}

// watchCrashPoints opens the coverage file and makes the nodes count crash points. It reports whether the run can
// continue. A run with a recorded schedule neither reads nor changes the coverage file, so that all replays behave
// alike.
func (r *running) watchCrashPoints(ctx context.Context) bool {
	if !slices.ContainsFunc(slices.Concat(r.Faults, r.crash.firstStart), crashfault.Uses) {
		return true
	}
	r.crash.coverage = new(crashpoint.Coverage)
	if r.Options.Schedule == nil && r.cluster.Environment() != simulatedEnvironment {
		build := identifyBuild(r.System, r.info).configured(r.Setup)
		r.crash.coverage, r.crash.damaged = build.openCoverage(r.Options.Results)
		r.crash.coverage.Avoid(r.Options.AvoidedPoints)
	}
	for _, f := range r.crash.firstStart {
		if err := f.Check(r.cluster); err != nil {
			r.problem("%s cannot be used on this cluster: %v.", f.Name, err)
			return false
		}
	}
	if err := crashfault.CollectPoints(ctx, r.cluster, r.crash.coverage, crashpoint.FirstStart); err != nil {
		r.problem("The nodes' disks could not be watched for crash points: %v.", err)
		return false
	}
	return true
}

// reportCrashPoints saves the coverage and adds it to the run's findings.
func (r *running) reportCrashPoints(ctx context.Context) {
	coverage := r.crash.coverage
	if coverage == nil {
		return
	}
	if r.cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_ = crashfault.CollectPoints(ctx, r.cluster, coverage, crashpoint.Load) // the run may have lost a machine
	}
	if r.crash.damaged != nil {
		r.noteCrashPoints("A crash point coverage file could not be used, so the search lacks its counts: %v.", r.crash.damaged)
	}
	if err := coverage.Save(); err != nil {
		r.noteCrashPoints("The crash point coverage could not be saved, so the next run starts over: %v.", err)
	}
	s := coverage.Summary()
	r.info.Scope.Snapshots = new(slices.ContainsFunc(s.SeenNow, player.ShowsSnapshot))
	text := describeCoverage(s, coverage.Path() != "")
	unchecked := nemesis.Without(s.NeverHit, s.Imaged...)
	if len(unchecked) > 0 && slices.ContainsFunc(r.Faults, crashfault.IsSearch) {
		text += " More time is likely to cover more."
	}
	if err := os.WriteFile(filepath.Join(r.Run.Dir(), fileCrashPoints), listCrashPoints(s), 0o644); err != nil {
		r.problem("The list of crash points could not be written: %v.", err)
	}
	r.noteCrashPoints("%s They are listed in %s.", text, fileCrashPoints)
	if s.Dropped > 0 {
		r.info.Scope.Note(fmt.Sprintf("The program has more classes of crash points than the limit of %d, so coup "+
			"dropped a point %s. It keeps those of a recovery, and then the most common.", crashpoint.MaxClasses,
			format.Of(s.Dropped, "time")))
	}
}

// describeCoverage returns the counts of a summary. saved reports whether the coverage includes earlier runs.
func describeCoverage(s crashpoint.Summary, saved bool) string {
	classes := "classes"
	if len(s.SeenNow) == 1 {
		classes = "class"
	}
	text := fmt.Sprintf("This run saw %d %s of crash points and hit %d.", len(s.SeenNow), classes, len(s.HitNow))
	if saved {
		text += fmt.Sprintf(" All runs of this build have seen %d, hit %d (%d first in this run) and never hit %d.",
			len(s.Seen), len(s.Seen)-len(s.NeverHit), len(s.FirstHit), len(s.NeverHit))
	}
	if n := len(s.HitInOtherBuilds); n > 0 {
		text += fmt.Sprintf(" Earlier builds hit %d of those.", n)
	}
	if len(s.Imaged)+len(s.PartlyImaged) > 0 {
		text += fmt.Sprintf(" Of the %d classes of this build, crash images have checked %d, and partly checked %d.",
			len(s.Seen), len(s.Imaged), len(s.PartlyImaged))
	}
	if n := len(s.Discarded); n > 0 {
		text += fmt.Sprintf(" Not counted: %d in directories that a recovery deletes without reading them.", n)
	}
	return text
}

// listCrashPoints returns one line for each class, grouped by coverage.
func listCrashPoints(s crashpoint.Summary) (text []byte) {
	hit := nemesis.Without(s.Seen, s.NeverHit...)
	imaged, partly := nemesis.Without(s.Imaged, hit...), nemesis.Without(s.PartlyImaged, hit...)
	for _, group := range []struct {
		label   string
		classes []string
	}{
		{"never hit", nemesis.Without(s.NeverHit, slices.Concat(s.HitInOtherBuilds, imaged, partly)...)},
		{"hit only in another build", nemesis.Without(s.HitInOtherBuilds, slices.Concat(imaged, partly)...)},
		{"partly checked on an image", partly},
		{"checked on an image", imaged},
		{"hit", s.HitNow},
		{"hit earlier", nemesis.Without(s.Seen, slices.Concat(s.NeverHit, s.HitNow)...)},
		{"not read by a recovery", s.Discarded},
	} {
		for _, class := range group.classes {
			text = fmt.Appendf(text, "%s\t%s\n", group.label, class)
		}
	}
	return text
}

func (r *running) noteCrashPoints(format string, args ...any) {
	r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Pass, Checker: checker.NameCrashPoints,
		Text: fmt.Sprintf(format, args...)})
}
