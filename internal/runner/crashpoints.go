package runner

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"coup/checker"
	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/nemesis"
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

// covered returns a copy of the faults with the run's crash point coverage attached.
func (c crashPoints) covered(faults []nemesis.Fault) []nemesis.Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		faults[i] = f.WithCoverage(c.coverage)
	}
	return faults
}

// watchCrashPoints opens the coverage file and makes the nodes count crash points. It reports whether the run can
// continue. A run with a recorded schedule neither reads nor changes the coverage file, so that all replays behave
// alike.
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
		r.noteCrashPoints("The crash point coverage file could not be used and was rebuilt: %v.", r.crash.damaged)
	}
	if err := coverage.Save(); err != nil {
		r.noteCrashPoints("The crash point coverage could not be saved, so the next run starts over: %v.", err)
	}
	s := coverage.Summary()
	text := fmt.Sprintf("This run saw %s and hit %d.", format.Of(len(s.SeenNow), "crash point"), len(s.HitNow))
	if coverage.Path() != "" {
		text += fmt.Sprintf(" All runs of this program have seen %d, hit %d (%d first in this run) and never hit %d.",
			len(s.Seen), len(s.Seen)-len(s.NeverHit), len(s.FirstHit), len(s.NeverHit))
	}
	if len(s.NeverHit) > 0 && slices.Contains(nemesis.Names(r.Faults), nemesis.CrashPointSearch) {
		text += " More time is likely to cover more."
	}
	if err := os.WriteFile(filepath.Join(r.Run.Dir(), fileCrashPoints), listCrashPoints(s), 0o644); err != nil {
		r.problem("The list of crash points could not be written: %v.", err)
	}
	r.noteCrashPoints("%s They are listed in %s.", text, fileCrashPoints)
}

// listCrashPoints returns one line for each point, grouped by coverage.
func listCrashPoints(s crashpoint.Summary) (text []byte) {
	earlier := slices.DeleteFunc(slices.Clone(s.Seen), func(point string) bool {
		return slices.Contains(s.NeverHit, point) || slices.Contains(s.HitNow, point)
	})
	for _, group := range []struct {
		label  string
		points []string
	}{{"never hit", s.NeverHit}, {"hit", s.HitNow}, {"hit earlier", earlier}} {
		for _, point := range group.points {
			text = fmt.Appendf(text, "%s\t%s\n", group.label, point)
		}
	}
	return text
}

func (r *running) noteCrashPoints(format string, args ...any) {
	r.info.Findings = append(r.info.Findings, checker.Reason{Verdict: checker.Pass, Checker: checker.NameCrashPoints,
		Text: fmt.Sprintf(format, args...)})
}
