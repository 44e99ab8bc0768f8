// Package nemesis defines faults, what they act on, and what they record. Injection and healing are both verified by
// observation, for example by probing links or inspecting processes, and an [Outcome] holds the evidence. Identifiers
// call this verification the proof.
//
// A [Fault] describes one kind of fault. A system adds its own through a [Product] or an [Own]. [Plan] and
// [Overlapping] build schedules, and [Fault.Install] injects one fault and returns an [Installed] that heals it. Faults
// that overlap coordinate through [Claims]. Environments are accessed only through the interfaces of package cluster.
//
// The built-in faults are in packages below this one, each of which imports only earlier ones:
//   - primitive: single faults, such as a kill or a partition
//   - reconfig: membership changes
//   - crashfault: faults at crash points
//   - maintenance: faults during maintenance operations
//   - player: scripts, whose text package script parses, and package generator writes
//   - catalogue: the list of all faults, and the user's selection
package nemesis

import (
	"context"
	"time"

	"coup/cluster"
	"coup/history/membership"
)

// Installed is an active fault.
type Installed interface {
	// Heal undoes exactly what was injected and verifies that it is gone. It is safe to call more than once.
	Heal(ctx context.Context) Outcome
}

// A Periodic is a fault that keeps acting while it is active. The scheduler calls Act after each Rest, and never calls
// Heal while Act is running.
type Periodic interface {
	Installed
	// Rest returns the delay before the next Act, measured from the end of Install or of the previous Act. A negative
	// delay means that there are no more steps.
	Rest() time.Duration
	// Act takes the next step. Its errors are reported by Heal.
	Act(ctx context.Context)
}

// Rand is the run's random source. Its methods are those of math/rand/v2.
type Rand interface {
	IntN(n int) int
	Shuffle(n int, swap func(i, j int))
}

// A View reports the current state of the cluster. Each call queries the nodes again.
type View interface {
	// Leaders returns the nodes that claim to be leader, highest term last. During a network partition there may be
	// two.
	Leaders(ctx context.Context) []string
}

// Result is the result of an attempt to inject or heal a fault.
type Result string

const (
	ResultInstalled     Result = "installed"     // active and verified
	ResultSkipped       Result = "skipped"       // nothing was done; see Reason
	ResultIndeterminate Result = "indeterminate" // something was done, but verification failed
	ResultHealed        Result = "healed"        // removed and verified
	// ResultNotHealed means that the fault is, or may be, still active. The run ends with a harness error.
	ResultNotHealed Result = "not-healed"
)

// An Outcome is the result of an attempt to inject or heal a fault, with the evidence observed afterward.
type Outcome struct {
	Result       Result                          `json:"result"`
	Reason       string                          `json:"reason,omitempty"`
	Targets      []string                        `json:"targets,omitempty"`
	Aim          string                          `json:"aim,omitempty"` // how the targets were selected, and from which configuration
	Links        []cluster.Link                  `json:"links,omitempty"`
	Probes       []cluster.Probe                 `json:"probes,omitempty"`       // link probes
	Degradation  *cluster.Degradation            `json:"degradation,omitempty"`  // the degradation applied to Links
	Measurements []cluster.Measurement           `json:"measurements,omitempty"` // measurements of degraded links
	Processes    map[string]cluster.ProcessState `json:"processes,omitempty"`    // process states by node
	// Refused means that the fault was skipped because its command returned an error.
	Refused bool `json:"refused,omitempty"`
	// HungShutdown means that a node was killed because it did not stop within its grace period. It is set when a
	// failure is stored. Use ShutdownHung, which also works before that.
	HungShutdown *bool `json:"hung_shutdown,omitempty"`
	// CleanShutdown means that a node stopped cleanly on its signal. Use StoppedCleanly, which also handles the faults
	// whose success implies that.
	CleanShutdown bool `json:"clean_shutdown,omitempty"`
	// IntactUntil is a time of the run by which a disk fault had not yet failed a call, or 0.
	IntactUntil time.Duration `json:"intact_until_ns,omitempty"`
	// Connections holds the single connections that the fault has held or reset.
	Connections *Connections `json:"connections,omitempty"`
	// Failpoints holds each node's failpoint report.
	Failpoints map[string]cluster.Failpoints `json:"seams,omitempty"`
	// Crashes is set on healing to the number of times that a process was killed.
	Crashes int `json:"crashes,omitempty"`
	// Clocks holds the clock faults that were requested, whether or not they were verified.
	Clocks map[string]cluster.ClockFaults `json:"clocks,omitempty"`
	// StoppedByClock is the node that exited when its clock was changed by more than the limit that its system declares.
	StoppedByClock string `json:"stopped_by_clock,omitempty"`
	// Orders lists the admin commands that were executed. On healing, it lists those after the first.
	Orders []Order `json:"orders,omitempty"`
	// Members is the configuration that a majority reports.
	Members *cluster.Members `json:"members,omitempty"`
	Sprung  *Sprung          `json:"sprung,omitempty"` // the event at which the fault was injected
	// Joint is set on healing to the statistics of concurrent joint-consensus changes.
	Joint *JointChanges `json:"joint,omitempty"`
	// Membership holds the fault's membership requests. On healing, it holds those that the injection has not reported.
	Membership *membership.History `json:"membership,omitempty"`
	// Quorum shows that a membership change affected the quorum. It is nil if that was not observed.
	Quorum *QuorumProof `json:"quorum,omitempty"`
	// Isolation is when nodes were isolated in order to test the quorum, so that the cluster did not have to serve.
	Isolation Period `json:"isolation,omitzero"`
	// Untested is set if the fault does not count, because its effect could not be observed. It completes a sentence
	// that starts with "it". It may be set on healing.
	Untested string `json:"untested,omitempty"`
	// Changes is set on healing to the number of times that the membership or the partition changed.
	Changes  int               `json:"changes,omitempty"`
	Damage   *Damage           `json:"damage,omitempty"`   // the corruption of a dead node's files
	Binaries map[string]Binary `json:"binaries,omitempty"` // the binary that each node runs
	// FailedStep is set on healing if Reason holds more than the error of a step. Use StepError to read it.
	FailedStep *string `json:"failed_step,omitempty"`
	// RollbackExit is set on healing an upgrade if the original program exited on the files of the new one.
	RollbackExit *cluster.Death `json:"rollback_exit,omitempty"`
	// Maintenance lists the calls of a maintenance operation that have returned; on healing, the remaining ones.
	Maintenance []MaintenanceCall `json:"maintenance,omitempty"`
	// Combination holds the script that the fault plays and, on healing, its actions.
	Combination *Combination `json:"combination,omitempty"`
	// Shown is the output of a custom fault's proof command.
	Shown *Shown `json:"shown,omitempty"`
	// CrashPoint is the attempt to stop a node at a crash point; on healing, a hit during the node's recovery.
	CrashPoint *CrashPoint `json:"crash_point,omitempty"`
	// TriggerKills lists the nodes whose power was cut in order to reach a crash point, also in attempts that missed it.
	TriggerKills []string `json:"trigger_kills,omitempty"`
	// RestartedFirst lists the nodes that were killed and restarted once, so that the fault would hit their start.
	RestartedFirst []string `json:"restarted_first,omitempty"`
	// Pods holds the pods that were shut down; on healing, those that replaced them.
	Pods         []cluster.PodState `json:"pods,omitempty"`
	ControlPlane *ControlPlaneProof `json:"control_plane,omitempty"`
	Lapses       []Lapse            `json:"lapses,omitempty"` // set on healing
	// Parts is set on healing a compound fault to its actions. The other fields describe the fault as a whole.
	Parts []ScriptAction `json:"parts,omitempty"`
	// Journal is set on healing, or on skipping, to the kills, stops, pauses and partitions that no other field has.
	Journal []ScriptAction `json:"journal,omitempty"`
	// Breach describes forbidden behavior by a node. It makes the run's verdict a violation.
	Breach string `json:"breach,omitempty"`
	// DroppedChanges describes, in clauses, the acknowledged membership changes that no listing showed in time.
	DroppedChanges []string `json:"dropped_changes,omitempty"`
	// LaggingLearners describes, in a clause, the learners that did not catch up although all nodes were connected.
	LaggingLearners string `json:"lagging_learners,omitempty"`
	// Notes are complete sentences that the verdict lists in its scope, such as a step that could not be tested.
	Notes []string `json:"notes,omitempty"`
}

// Unless returns o unchanged if err is nil. Otherwise it sets Reason to err, and downgrades ResultHealed to
// ResultNotHealed and any other result to ResultIndeterminate.
func (o Outcome) Unless(err error) Outcome {
	switch {
	case err == nil:
		return o
	case o.Result == ResultHealed:
		o.Result = ResultNotHealed
	default:
		o.Result = ResultIndeterminate
	}
	o.Reason = err.Error()
	return o
}

// Phase distinguishes the injection of a fault from its healing.
type Phase string

const (
	Install Phase = "install"
	Heal    Phase = "heal"
)

// Event is one line of faults.jsonl.
type Event struct {
	ID    int           `json:"id"` // pairs a heal with its install
	Fault string        `json:"fault"`
	Kind  *Kind         `json:"kind,omitempty"` // set for a system's custom fault
	Seed  *uint64       `json:"seed,omitempty"` // with ID, determines the random choice of targets
	Phase Phase         `json:"phase"`
	Start time.Duration `json:"start"` // start of the attempt, relative to the start of the run
	End   time.Duration `json:"end"`   // end of its verification
	// Leaders lists the nodes that claimed to be leader when the targets were chosen, highest term last. It is empty if
	// the system does not report its leader.
	Leaders []string `json:"leaders,omitempty"`
	// Of names the shard that Leaders lead, in a system that has one leader per shard.
	Of string `json:"of,omitempty"`
	// Follows is the ID of the fault that this one followed up on, before the cluster had recovered; 0 for none.
	Follows int `json:"follows,omitempty"`
	// Brief means that the schedule did not hold the fault until clients had tried each type of operation under it.
	Brief bool `json:"brief,omitempty"`
	// Load is how clients worked during a Brief fault; see strategy.Load.
	Load string `json:"load,omitempty"`
	// Prefer is the role or the nodes at which the schedule aimed the fault; see Fault.AimedAt.
	Prefer string `json:"prefer,omitempty"`
	// Like is the ID of the fault whose random choices this one repeated; 0 if it made its own.
	Like int `json:"like,omitempty"`
	// FirstStart marks a fault that hit the first start of the cluster.
	FirstStart bool `json:"first_start,omitempty"`
	// Abandoned means that coup did not wait for the action to succeed, because it was about to discard the cluster.
	Abandoned bool `json:"abandoned,omitempty"`
	// Opaque means that the fault consisted of several actions, of which only the sum is known.
	Opaque bool `json:"opaque,omitempty"`
	// Effect is what the fault declared. Use catalogue.EffectOf, which also works before the event is stored.
	Effect Effect `json:"effect,omitzero"`
	Outcome
}
