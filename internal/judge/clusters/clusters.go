// Package clusters judges a run of several clusters, as a pure function of their reports and of the conditions under
// which they ran.
//
// Whatever goes wrong in a cluster counts, unless one of those conditions may be its cause. It must then be confirmed
// by a cluster that has the same faults, and runs alone at full size; see [Run.Rule].
package clusters

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/failure"
)

// A Role is the purpose of a cluster.
type Role string

// The roles. A pass depends on what planned clusters have tested, and never on the coverage of others.
const (
	Planned      Role = ""             // the first cluster, or one of a worker
	Additional   Role = "additional"   // uses idle CPUs, at a lower priority and with confined nodes
	Confirmation Role = "confirmation" // replays the faults of another cluster
	Confined     Role = "confined"     // replays them with confined nodes, or also fewer, to test that as the cause
	Control      Role = "control"      // has no faults, and shows whether the files that others have left do harm
)

// Facts describe how a cluster ran.
type Facts struct {
	Number   int           `json:"number"` // from 1, in the order in which the clusters started
	Worker   int           `json:"worker"` // from 0
	Role     Role          `json:"role,omitempty"`
	Confirms int           `json:"confirms,omitempty"` // the cluster that a replay or a control is for
	Nodes    int           `json:"nodes,omitempty"`
	Took     time.Duration `json:"took_ns"`
	Lasted   time.Duration `json:"lasted_ns,omitempty"` // the part of Took that its timeline covers
	Stalled  bool          `json:"stalled,omitempty"`   // coup ended it because it had stopped serving
	Stopped  bool          `json:"stopped,omitempty"`   // coup ended it because another cluster had failed
	// Partial means that it left out faults or operations against which nothing spoke, so that it counts for no pass.
	Partial bool `json:"partial,omitempty"`

	Smaller bool `json:"smaller,omitempty"` // it had fewer nodes than planned
	Starved bool `json:"starved,omitempty"` // it was stalled while other clusters ran
	// Outside lists the directories outside {data} in which its writes were refused, or met those of other clusters.
	Outside []string `json:"outside,omitempty"`
	// Left lists the directories outside {data} in which it has left files, if one cluster runs at a time.
	Left []string `json:"left,omitempty"`
	// Recovered lists those from which its nodes were seen to read state.
	Recovered []string `json:"recovered,omitempty"`
	// LastRead and LastChange are when the last successful operations were invoked, if a smaller cluster has failed.
	LastRead   time.Duration `json:"last_read_ns,omitempty"`
	LastChange time.Duration `json:"last_change_ns,omitempty"`
	// Tolerant means that such a cluster has acknowledged a write without one of its nodes.
	Tolerant bool `json:"tolerant,omitempty"`
}

// A Cluster is a cluster that has ended.
type Cluster struct {
	Facts
	Report checker.Report
	In     string // see record.Reason.In
}

// A Run is the record of a run of several clusters.
type Run struct {
	KeepGoing  bool
	Implied    bool // a batch has added KeepGoing, which must not make the run harder to pass
	Workers    int
	Duration   time.Duration // as planned
	Unfinished string        // why it did not finish; empty if it did
	Clusters   []Cluster     // by number
}

// isAboutPlan reports whether a reason is about how far a cluster got through its plan.
func isAboutPlan(r record.Reason) bool {
	return r.Verdict == record.Inconclusive && r.Anomaly == nil && !followsStarvation(r) &&
		(r.Checker == checker.NameCoverage || r.Checker == checker.NameRun)
}

// isCutShort reports whether any correct system may get a reason if its cluster ends early.
func isCutShort(r record.Reason) bool {
	return isAboutPlan(r) && r.Doubt == "" || len(judge.Lasting([]record.Reason{r})) == 0
}

// adverse returns what went wrong in the cluster, as opposed to what it did not test.
func (c Cluster) adverse() []record.Reason {
	return slices.DeleteFunc(slices.Clone(c.Report.Reasons), func(r record.Reason) bool {
		// A replay may be unable to inject a recorded fault.
		unplayed := (c.Role == Confirmation || c.Role == Confined) && r.Checker == checker.NameRun
		return r.Gap == record.GapCoverage || isCutShort(r) && (c.Stopped || unplayed)
	})
}

// failed reports whether the cluster has found fault with the system.
func (c Cluster) failed() bool { return slices.ContainsFunc(c.Report.Reasons, failure.IsSymptom) }

// hasNewFailure reports whether the cluster has a failure that is not known.
func (c Cluster) hasNewFailure() bool {
	all := c.Report.DistinctFailures
	return c.failed() && (len(all) == 0 || slices.ContainsFunc(all, isNew))
}

func isNew(f checker.Failure) bool { return f.Known == "" }
