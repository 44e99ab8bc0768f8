package runner

import (
	"path/filepath"
	"time"

	"coup/checker/raftstate"
	"coup/checker/register"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// An Observer receives the events of a run; the runner itself prints nothing. The methods are called one at a time, and
// the run blocks until they return.
type Observer interface {
	// Step reports that a part of the run has begun, made progress or ended.
	Step(Step)
	// Fault reports that a fault was installed, skipped or healed.
	Fault(nemesis.Event)
	// Leader reports a new leader.
	Leader(Leadership)
	// Progress reports the state of the run, several times a second.
	Progress(Progress)
	// Note reports something that a user should know.
	Note(at time.Duration, text string)
}

// The names of the steps that observers act on.
const (
	StepFirstStart = "crash the first start"
	StepLeader     = "wait for a leader"
	StepWarmUp     = "warm up"
	StepHeal       = "heal"
)

type StepState int

const (
	StepBegan StepState = iota
	StepUnderWay
	StepDone
	StepFailed
)

// A Step is a phase of the run, such as starting the cluster, warming up or checking.
type Step struct {
	Name   string
	Detail string // current activity or result; may be empty
	State  StepState
	Took   time.Duration // set for StepDone and StepFailed
}

// A Leadership records when a node was first seen to lead in a term.
type Leadership struct {
	At   time.Duration // since the run began
	Node string
	Term uint64
}

// Progress is a snapshot of a run's state.
type Progress struct {
	Now    time.Duration `json:"now_ns"`  // since the run began
	Left   time.Duration `json:"left_ns"` // until the workload ends; 0 if it is not running
	OK     int           `json:"ok"`      // operations that succeeded so far
	Fail   int           `json:"fail"`    // operations that failed
	Info   int           `json:"info"`    // operations with an unknown outcome
	Rate   float64       `json:"rate"`    // successful operations per second, over the last two seconds
	P50    time.Duration `json:"p50_ns"`  // median latency of the operations counted in Rate
	P99    time.Duration `json:"p99_ns"`  // their 99th percentile latency
	Leader string        `json:"leader"`  // empty if none is known
	Unsaid bool          `json:"unsaid"`  // the system's nodes do not report a leader
	Term   uint64        `json:"term"`
	Fault  string        `json:"fault"` // the active faults and their targets; empty if none
	// Load is the usual number of operations per second that clients try, which the warm-up may have lowered.
	Load float64 `json:"load"`
	// Waiting says what holds back the first fault. It is empty if nothing does.
	Waiting string `json:"waiting,omitempty"`
	// Stalled is the total time so far in which coup got no CPU time.
	Stalled time.Duration `json:"stalled_ns,omitempty"`
	// Starved is the total time so far that the nodes have lost by waiting for a CPU.
	Starved time.Duration `json:"starved_ns,omitempty"`
	// Judged is the time up to which the history has been checked for linearizability. Violation is the first violation
	// found, or nil.
	Judged    time.Duration           `json:"judged_ns"`
	Violation *register.LiveViolation `json:"violation,omitempty"`
	// WentBack is the first response that came from an older revision of the store than an earlier response, or nil.
	WentBack *raftstate.StoreViolation `json:"went_back,omitempty"`
	// Failure is the first failure that any live check has found, as a clause. Stopping means that it ends the run,
	// and that a FailureObserver should no longer wait for its title.
	Failure  string `json:"failure,omitempty"`
	Stopping bool   `json:"stopping,omitempty"`
	// Overtime says why the workload goes on after its duration, as in "to finish split". It is empty until then.
	Overtime string `json:"overtime,omitempty"`
	// Reserved is the part of the duration that is not for the schedule.
	Reserved time.Duration `json:"reserved_ns,omitempty"`
}

// publishEvery is how often a run writes its progress to its directory.
const publishEvery = 500 * time.Millisecond

// PublishProgress returns an Observer that passes all events to o, and also writes the progress to dir for `coup
// serve`.
func PublishProgress(o Observer, dir string) Observer { return &publisher{Observer: o, dir: dir} }

// publisher is an Observer that also writes the progress of a run or soak to a directory, for `coup serve`.
type publisher struct {
	Observer
	dir  string
	last time.Time
	past []point
}

// A point is the part of a Progress that the live charts show.
type point struct {
	Now   time.Duration `json:"now_ns"`
	Rate  float64       `json:"rate"`
	P99   time.Duration `json:"p99_ns"`
	Fault string        `json:"fault"`
}

// maxPoints is the maximum number of points. When it is reached, every second point is dropped, but never the first.
const maxPoints = 600

// Progress implements Observer.
func (k *publisher) Progress(p Progress) {
	k.Observer.Progress(p)
	if time.Since(k.last) >= publishEvery {
		k.last = time.Now()
		if n := len(k.past); n > 0 && k.past[n-1].Now > p.Now { // the next window of a soak
			k.past = nil
		}
		if k.past = append(k.past, point{p.Now, p.Rate, p.P99, p.Fault}); len(k.past) == maxPoints {
			for i := 1; i < maxPoints/2; i++ {
				k.past[i] = k.past[2*i+1]
			}
			k.past = k.past[:maxPoints/2]
		}
		// This file is best effort; a full disk is reported elsewhere.
		_ = rundir.WriteJSON(filepath.Join(k.dir, rundir.FileLive), struct {
			Progress
			Past []point `json:"past"` // since the start of the run
		}{p, k.past})
	}
}

// Silent is an Observer that does nothing.
type Silent struct{}

// Step implements Observer.
func (Silent) Step(Step) {}

// Fault implements Observer.
func (Silent) Fault(nemesis.Event) {}

// Leader implements Observer.
func (Silent) Leader(Leadership) {}

// Progress implements Observer.
func (Silent) Progress(Progress) {}

// Note implements Observer.
func (Silent) Note(time.Duration, string) {}
