package runner

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/internal/report"
	"coup/nemesis"
)

// NameCrashPoints is the checker that reports the coverage of crash points and failures of the first start.
const NameCrashPoints = "crash points"

// simulatedEnvironment is the environment of couptest.Simulate, in which a run must depend on nothing but its seed.
const simulatedEnvironment = "memory"

// crashPoints is the state of a run that uses crash points.
type crashPoints struct {
	coverage *crashpoint.Coverage // nil unless a fault uses crash points
	damaged  error                // why the coverage file was not used
	// firstStart are the faults that act during the first start, and replayed are their entries of a given schedule.
	firstStart []nemesis.Fault
	replayed   []nemesis.Planned
}

var unsafeInFileName = regexp.MustCompile(`[^A-Za-z0-9@._-]+`)

// coverageFile returns the path of the coverage file of the program under test. Any change to the program gives a new
// file, because coverage of old code says nothing about new code.
func (r *running) coverageFile() string {
	identity := r.System.Name() + " " + r.info.Versions[r.System.Name()]
	if r.info.Program != nil {
		identity += " " + r.info.Program.SHA256
	}
	name := unsafeInFileName.ReplaceAllString(filepath.Base(r.System.Name()), "_")
	sum := sha256.Sum256([]byte(identity))
	return filepath.Join(r.Options.Results, "crash-points", fmt.Sprintf("%s-%x.json", name, sum[:6]))
}

// covered returns the faults with the run's coverage.
func (c crashPoints) covered(faults []nemesis.Fault) []nemesis.Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		faults[i] = f.WithCoverage(c.coverage)
	}
	return faults
}

// watchCrashPoints opens the coverage and makes the nodes count crash points. A given schedule neither reads
// nor changes the coverage file, so that replays are alike.
func (r *running) watchCrashPoints(ctx context.Context) bool {
	if !slices.ContainsFunc(slices.Concat(r.Faults, r.crash.firstStart), nemesis.Fault.UsesCrashPoints) {
		return true
	}
	r.crash.coverage = new(crashpoint.Coverage)
	if r.Options.Schedule == nil && r.cluster.Environment() != simulatedEnvironment {
		r.crash.coverage, r.crash.damaged = crashpoint.Open(r.coverageFile())
	}
	for _, f := range r.crash.firstStart {
		if err := f.Check(r.cluster); err != nil {
			r.problem("%s cannot be used on this cluster: %v.", f.Name, err)
			return false
		}
	}
	if err := nemesis.CollectCrashPoints(ctx, r.cluster, r.crash.coverage, crashpoint.FirstStart); err != nil {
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
		_ = nemesis.CollectCrashPoints(ctx, r.cluster, coverage, crashpoint.Load) // the run may have lost a machine
	}
	if r.crash.damaged != nil {
		r.noteCrashPoints(nil, "The crash point coverage file could not be used and was rebuilt: %v.", r.crash.damaged)
	}
	if err := coverage.Save(); err != nil {
		r.noteCrashPoints(nil, "The crash point coverage could not be saved, so the next run starts over: %v.", err)
	}
	s := coverage.Summary()
	text := fmt.Sprintf("This run saw %s and hit %d.", format.Of(len(s.SeenNow), "crash point"), len(s.HitNow))
	if coverage.Path() != "" {
		text += fmt.Sprintf(" All runs of this program together have seen %d, hit %d (%d first in this run) and never hit %d.",
			len(s.Seen), len(s.Seen)-len(s.NeverHit), len(s.FirstHit), len(s.NeverHit))
	}
	if len(s.NeverHit) > 0 && slices.Contains(nemesis.Names(r.Faults), nemesis.CrashPointSearch) {
		text += " More time is likely to cover more."
	}
	var details []string
	for _, point := range s.HitNow {
		details = append(details, "hit: "+point)
	}
	for _, point := range s.NeverHit {
		details = append(details, "never hit: "+point)
	}
	r.noteCrashPoints(details, "%s", text)
}

func (r *running) noteCrashPoints(details []string, format string, args ...any) {
	r.info.Findings = append(r.info.Findings, checker.Reason{Verdict: checker.Pass, Checker: NameCrashPoints,
		Text: fmt.Sprintf(format, args...), Details: details})
}

// lastHits is how many hits a failed run names.
const lastHits = 4

// nameLastHits adds the hits that preceded a failure, and the commands that repeat them, to the run's findings.
func (r *running) nameLastHits(judged checker.Report) {
	if r.crash.coverage == nil || judged.Verdict != checker.Violation && judged.Verdict != checker.Unavailable {
		return
	}
	failure := checker.Never
	for _, reason := range judged.Reasons {
		if reason.Verdict == judged.Verdict && reason.At > 0 {
			failure = min(failure, reason.At)
		}
	}
	_, events, _ := report.LoadFaults(r.Run.Dir()) // the check has reported a damaged record
	hits := slices.DeleteFunc(events, func(e nemesis.Event) bool {
		return e.CrashPoint == nil || e.CrashPoint.Hit == nil || e.CrashPoint.AtFirstStart() || e.Start > failure
	})
	if len(hits) == 0 {
		return
	}
	hits = hits[max(0, len(hits)-lastHits):]
	var names, details []string
	for _, e := range hits {
		c := e.CrashPoint
		names = append(names, fmt.Sprintf("%s at %q (%.1f s)", c.Node, c.Hit.Point, e.End.Seconds()))
		if e.Fault == nemesis.CrashPointSearch {
			details = append(details, fmt.Sprintf("To hit only this point, run the same command with --faults '%s'", c.Spell()))
		}
	}
	r.noteCrashPoints(details, "The last crash points hit before the failure: %s. To repeat all hits, run `coup replay %s`; "+
		"`coup bisect` finds the ones that matter.", strings.Join(names, ", "), r.Run.Dir())
}
