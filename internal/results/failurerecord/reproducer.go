package failurerecord

import (
	"slices"
	"time"

	"coup/internal/spec"
)

// A Reproducer is a way to make a failure happen again, and what its replays have shown.
type Reproducer struct {
	Dir    string        `json:"dir,omitempty"`     // a run, by its name in DirEvidence
	Number int           `json:"failure,omitempty"` // of the failure in that run, from 1
	Bytes  int64         `json:"bytes,omitempty"`
	Budget time.Duration `json:"budget_ns,omitempty"` // of each replay; it is constant, so that they are comparable
	// Command holds coup's arguments that repeat the seed, if no run can be replayed.
	Command []string `json:"command,omitempty"`

	Settings spec.Key `json:"settings,omitempty"` // these four are those of the Test
	Declared spec.Key `json:"declared,omitempty"`
	Program  string   `json:"program,omitempty"`
	Cell     []string `json:"cell,omitempty"`

	Minimized bool   `json:"minimized,omitempty"` // a minimization was attempted
	Steps     string `json:"steps,omitempty"`     // its result

	// Hits and Misses count the faithful replays on builds that had the bug.
	Hits   int `json:"hits"`
	Misses int `json:"misses"`
	// Passes counts the faithful replays that have passed on other builds since the failure last showed.
	Passes    int    `json:"passes"`
	FirstPass Moment `json:"first_pass,omitzero"` // the first of those
	Replayed  Moment `json:"replayed,omitzero"`   // the latest attempt
	Problem   string `json:"problem,omitempty"`   // why that attempt proved nothing
	// Undecided counts the latest replays in a row that had that outcome.
	Undecided int `json:"undecided,omitempty"`
}

// Exists reports whether there is anything to replay.
func (p Reproducer) Exists() bool { return p.Dir != "" || len(p.Command) > 0 }

// Fits reports whether the failure was found under the settings of a subject.
func (p Reproducer) Fits(s Subject) bool {
	return p.Program == s.Program && p.Settings.Equal(s.Settings, s.Declared)
}

// Uncalibrated reports whether a reproducer needs more replays on the build that failed. Without them, a pass on a
// later build would say little.
func (p Reproducer) Uncalibrated() bool {
	return p.Command == nil && p.Hits+p.Misses < calibrations
}

// doubtful reports whether a run that has just shown the failure is likely to be a better reproducer.
func (p Reproducer) doubtful() bool {
	return !p.Exists() || p.Undecided >= minPasses || p.Hits == 0 && (p.Problem != "" || p.Misses+p.Passes >= minPasses) ||
		p.Passes >= runOfMisses(p.Hits, p.Misses) || p.Command != nil && p.Passes > 0
}

// An Outcome is what a replay says about its failure.
type Outcome string

// The outcomes.
const (
	Reproduced Outcome = "reproduced"
	Passed     Outcome = "passed"    // it recreated the conditions of the failure, and nothing went wrong
	Undecided  Outcome = "undecided" // it could not run, was cut short, lacked a condition, or failed in another way
)

// A Replay is one execution of a reproducer.
type Replay struct {
	Entry   string  `json:"failure"` // its ID
	Of      string  `json:"-"`       // Reproducer.Dir, which another process may have replaced meanwhile
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"` // why it is undecided
	Build
	Test *Test `json:"record"`
}

// Replayed adds a replay to the record, with all failures that it showed.
func (r *Record) Replayed(replay Replay) {
	e, t := r.Entry(replay.Entry), replay.Test
	if r.observe(t, e); e == nil || e.Reproducer.Dir != replay.Of {
		return
	}
	p := &e.Reproducer
	p.Replayed, p.Problem = Moment{At: t.At, Run: t.Run, Build: replay.Build}, replay.Problem
	if p.Undecided++; replay.Outcome != Undecided {
		p.Undecided = 0
	}
	switch {
	case e.CommandOnly():
		if replay.Outcome == Passed {
			p.Passes++
		}
		if len(t.Sightings) > 0 || p.Passes >= minPasses { // it has a proper entry now, or is obsolete
			r.Remove(e.ID)
		}
	case replay.Outcome == Reproduced:
		e.showed(p.Replayed)
		p.Hits++
	case replay.Outcome != Passed:
	case replay.Digest == "" || e.Last.Digest == "":
		p.Problem = "it passed, but coup cannot tell whether the program has changed"
	case slices.ContainsFunc(e.Builds, replay.mayBe), !e.Last.At.Before(t.Round):
		p.Misses, p.Passes = p.Misses+1, 0
	default:
		if p.Passes == 0 {
			p.FirstPass = p.Replayed
		}
		p.Passes++
	}
}

const (
	// risk is the accepted probability that a bug which still exists passes all the required replays. It is taken
	// again with each new build.
	risk = 0.001
	// minPasses applies however reliable a reproducer has been, and minUnproven to one whose reliability is unknown.
	minPasses, minUnproven = 3, 20
	calibrations           = 6
	maxPasses              = 1_000_000
)

// runOfMisses returns how many misses in a row are less likely than risk, after some hits and misses. It applies
// Laplace's rule of succession to each in turn, so a rate that rests on few trials is not trusted.
func runOfMisses(hits, misses int) (n int) {
	for chance := 1.0; n < minPasses || chance > risk && n < maxPasses; n++ {
		chance *= float64(misses+n+1) / float64(hits+misses+n+2)
	}
	return n
}

// Required returns how many replays must pass on a changed build, and how many other runs must not show the failure,
// for it to be fixed. ok is false if no number would do, because the reproducer has only ever missed the bug.
func (e *Entry) Required() (passes, runs int, ok bool) {
	p := e.Reproducer
	if p.Hits > 0 && p.Command == nil { // a seed means another schedule to another program
		return runOfMisses(p.Hits, p.Misses), 1, true
	}
	return minUnproven, max(minUnproven, runOfMisses(e.Runs, e.Of-e.Runs)), p.Hits > 0 || p.Misses == 0
}

// MayBeFixed reports whether replays have begun to pass, and more of them would settle whether the failure is fixed.
func (e *Entry) MayBeFixed() bool {
	passes, _, _ := e.Required()
	p := e.Reproducer
	return p.Command == nil && p.Hits > 0 && p.Passes > 0 && p.Passes < passes
}

// CloseFixed marks the failures as fixed that have what [Entry.Required] demands, and that were replayed in a round
// without showing in it. Call it once all tests of the round have been added. untested holds the IDs of the failures
// that the round has not searched for as it should have.
func (r *Record) CloseFixed(round time.Time, untested ...string) {
	for _, e := range r.Entries {
		p := e.Reproducer
		passes, runs, ok := e.Required()
		if ok && e.Fixed == nil && p.Passes >= passes && e.Absent >= runs && p.Problem == "" &&
			e.Last.At.Before(round) && !p.Replayed.At.Before(round) && !slices.Contains(untested, e.ID) {
			e.Fixed = &p.Replayed
		}
	}
	r.tally(round)
}

// Reopen withdraws the fixes of a round that are in doubt. A shard decides on them without the other shards' results.
// A failure that one of those has shown since is not back, because it was never fixed.
func (r *Record) Reopen(round time.Time, inDoubt func(*Entry) bool) {
	for _, e := range r.Entries {
		if e.Fixed != nil && !e.Fixed.At.Before(round) && inDoubt(e) {
			e.Fixed = nil
		}
	}
	r.tally(round)
}
