package failurerecord

import (
	"cmp"
	"crypto/rand"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// A Subject is a system, as one command tests it.
type Subject struct {
	System System `json:"system"`
	// Settings are the flags that decide what is tested, and what it must guarantee. A failure under some settings says
	// nothing about others.
	Settings spec.Key `json:"settings,omitempty"`
	Declared spec.Key `json:"declared,omitempty"` // the defaults that the system sets for them
	Program  string   `json:"program,omitempty"`  // another coup binary that runs the test
	Image    string   `json:"image,omitempty"`    // the name of the nodes' image, unless coup builds it
	// Defaults has the values that the command takes for omitted settings such as --nodes, --faults and --env.
	Defaults spec.Key `json:"defaults,omitempty"`
	Path     string   `json:"path,omitempty"` // the absolute path of System.File
}

// Implied returns the settings that a command for the subject may spell out or omit, without changing its meaning.
func (s Subject) Implied() spec.Key { return slices.Concat(s.Declared, s.Defaults) }

// ranBy reports whether a command for the same system is any spelling of the command of the test's cell.
func (t *Test) ranBy(command []string) bool {
	own, other := spec.Parse(t.Cell), spec.Parse(command)
	if t.System.File != "" { // its path depends on the working directory
		other = other.With("system", own.Value("system"))
	}
	return own.EqualFor(other, t.Implied())
}

// Configuration returns the settings that decide how the system behaves and what it guarantees. The others, such as its
// addresses, may change between two tests without making a failure another bug.
func (s Subject) Configuration() spec.Key { return s.Settings.Only(spec.Configuration) }

// A Test is the result of a run, soak or sweep, as far as the record needs it.
type Test struct {
	Subject
	ID    string    `json:"id"`    // lets a merge skip a test that the record already has
	Round time.Time `json:"round"` // when the user's command began; the cells of a batch share it
	At    time.Time `json:"at"`
	Run   string    `json:"run,omitempty"`  // see Moment
	Cell  []string  `json:"cell,omitempty"` // the command of its cell, in a batch
	Runs  int       `json:"runs"`           // those that passed or showed a failure; 0 for a replay
	// Known lists the known failures. Expected, if not empty, is a link that covers all failures of the test.
	Known    []checker.KnownFailure `json:"known_failures,omitempty"`
	Expected string                 `json:"expected,omitempty"`

	Passed    Build                 `json:"passed,omitzero"` // the build, if a run passed on it
	Sightings []Sighting            `json:"sightings,omitempty"`
	Injected  []string              `json:"injected,omitempty"`
	Attempted []string              `json:"attempted,omitempty"`
	Skipped   []record.SkippedFault `json:"skipped,omitempty"`
	// Operations lists the operation types that had their effect.
	Operations []history.F `json:"operations,omitempty"`
	// UntestedClasses is nil if the test has no scope.
	UntestedClasses []string `json:"untested_classes"`
}

// A Sighting is a failure that a test showed.
type Sighting struct {
	Failure checker.Failure `json:"failure"`
	Runs    int             `json:"runs"`
	Build
	Command []string `json:"command,omitempty"` // see Reproducer
	Dir     string   `json:"-"`                 // the run that showed it, if there is one
}

// NewTest returns a test that has just ended. dir is the directory of the user's command, and may be empty.
func NewTest(s Subject, round time.Time, dir string) *Test {
	t := &Test{Subject: s, ID: rand.Text()[:12], Round: round.UTC(), At: time.Now().UTC()}
	if dir != "" {
		t.Run = filepath.Base(filepath.Dir(dir)) + "/" + filepath.Base(dir)
	}
	return t
}

// AddRun adds the verdict of the run, search or soak in dir.
func (t *Test) AddRun(dir string, verdict checker.Report) {
	if verdict.Verdict == record.Pass || len(verdict.DistinctFailures) > 0 {
		t.Runs++
	}
	if verdict.Verdict == record.Pass {
		t.Passed = cmp.Or(t.Identify(dir), t.Passed)
	}
	for _, f := range verdict.DistinctFailures {
		s := Sighting{Failure: f, Dir: filepath.Join(dir, filepath.FromSlash(f.In))}
		if len(t.Sightings) == 0 { // only the run knows which entries apply to the version that it has tested
			t.Known = slices.Concat(rundir.KnownFailures(s.Dir), t.Known)
		}
		if f.Known == "" { // the command may not have had the entries of its profile
			s.Failure.Known = t.link(f)
		}
		s.Build = t.Identify(s.Dir)
		t.add(s)
	}
	for _, f := range verdict.Faults {
		if f.Installed+f.Skipped+f.Indeterminate > 0 {
			t.Attempted = append(t.Attempted, f.Fault)
		}
	}
	if scope := verdict.Scope; scope != nil {
		t.Injected, t.Skipped = append(t.Injected, scope.Injected...), append(t.Skipped, scope.Skipped...)
		t.Operations = union(t.Operations, scope.Operations)
		t.UntestedClasses = inBoth(t.UntestedClasses, append([]string{}, scope.UntestedClasses...))
	}
}

// AddSweep adds the runs of a sweep on real nodes.
func (t *Test) AddSweep(sweep outcome.Outcome) {
	for _, run := range sweep.Runs() {
		t.AddRun(run.Dir, run.Report)
	}
	t.AddRun("", checker.Report{Scope: sweep.Scope})
}

// A Seed is a run of a sweep in the simulator that did not pass. It has no directory.
type Seed struct {
	Verdict     record.Verdict
	Check, Text string
	Command     []string // coup's arguments for only this seed
}

// AddSimulation adds a sweep in the simulator, which counts as one run.
func (t *Test) AddSimulation(verdict record.Verdict, seeds []Seed) {
	for _, s := range seeds {
		f := checker.Failure{Title: s.Text, Signature: "simulator: " + s.Check, Verdict: s.Verdict, Known: t.Expected}
		if failure.IsSymptom(record.Reason{Verdict: s.Verdict}) && t.index(f) < 0 {
			t.add(Sighting{Failure: f, Build: t.SimulatorBuild(), Command: s.Command})
		}
	}
	if verdict == record.Pass || len(t.Sightings) > 0 {
		t.Runs++
	}
}

func (t *Test) index(f checker.Failure) int {
	return slices.IndexFunc(t.Sightings, func(s Sighting) bool { return sameSample(s.Failure, f) })
}

func (t *Test) add(s Sighting) {
	if i := t.index(s.Failure); i >= 0 {
		t.Sightings[i].Runs++
		return
	}
	s.Runs, s.Failure.In, s.Failure.Reasons = 1, "", nil
	t.Sightings = append(t.Sightings, s)
}

// Unlisted returns the failures that are not known.
func (t *Test) Unlisted() (all []checker.Failure) {
	if t == nil {
		return nil
	}
	for _, s := range t.Sightings {
		if s.Failure.Known == "" {
			all = append(all, s.Failure)
		}
	}
	return all
}

func (t *Test) link(f checker.Failure) string { return cmp.Or(linkOf(f, t.Known), t.Expected) }

func linkOf(f checker.Failure, known []checker.KnownFailure) string {
	f.Known = "" // the list may have changed
	return outcome.LinkOf(f, known)
}
