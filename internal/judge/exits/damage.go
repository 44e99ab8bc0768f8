package exits

import (
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/faultspec"
)

// Past holds what earlier runs on the same nodes, such as the windows of a soak, mean for the next one.
type Past struct {
	Served []string `json:"served,omitempty"` // the nodes that have served
	Damage []Damage `json:"damage,omitempty"` // at most one for each node
}

// A Damage is a fault that may have left a node's files damaged after it was healed. It excuses nothing, but a failure
// that it may explain proves no bug either.
type Damage struct {
	Node  string               `json:"node"`
	Fault string               `json:"fault"`
	Files faultspec.FileEffect `json:"files,omitempty"`

	exposed bool // the node may have read the damaged data
}

func (d Damage) undeclared() bool { return d.Fault != "" && d.Files == "" }

func (d Damage) advice() string {
	return fmt.Sprintf(" %s does not declare its effect. If it may cause this, add `effect = { files = \"modified\", "+
		"process = \"may-exit\" }` to its table in the system file, or set its field Effect in Go. Otherwise declare "+
		"`effect = { files = \"intact\" }`.", d.Fault)
}

// damage returns the damage that a node's files may have had within a span. Its Fault is empty if there was none.
//
// A node may read a modified file at any later time. The page cache hides the effect of a failed call until the next
// power loss, and the files are known to be intact once the node has served after that.
func (j judge) damage(node string, within record.Span) (found Damage) {
	var faults []record.Fault
	for _, d := range j.Past.Damage {
		faults = append(faults, record.Fault{Name: d.Fault, Targets: []string{d.Node},
			Effect: record.Effect{Files: d.Files}, Begun: math.MinInt64})
	}
	for _, f := range slices.Backward(append(faults, j.run.Faults...)) {
		if f.Attempt == record.Skipped || f.Begun > within.To || !slices.Contains(f.Targets, node) {
			continue
		}
		switch f.Effect.Files {
		case "", faultspec.FilesModified:
			return Damage{node, f.Name, f.Effect.Files, true}
		case faultspec.FilesFailedCall:
			if next := j.nextRecovery(node, f.Cleared); within.From <= next.To {
				found = Damage{node, f.Name, f.Effect.Files, within.To >= next.From}
			}
		}
	}
	return found
}

// nextRecovery returns the time from a node's first power loss after since until it had served again.
func (j judge) nextRecovery(node string, since time.Duration) record.Span {
	for _, f := range j.run.Faults {
		killed := slices.Contains(f.Killed, node) || slices.Contains(f.Restarted, node)
		if f.Begun >= since && killed && f.Effect.Files == faultspec.FilesUnsynced {
			return record.Span{From: f.Begun, To: j.run.RespondedAt(node, f.From)}
		}
	}
	return record.Span{From: record.Never, To: record.Never}
}

// After returns the Past of the run that follows a record on the given nodes.
func (r Rules) After(e record.Evidence, nodes []string) (past Past) {
	j := r.newJudge(e)
	for _, node := range nodes {
		if j.everServed(node) {
			past.Served = append(past.Served, node)
		}
		if d := j.damage(node, record.Span{From: record.Never, To: record.Never}); d.Fault != "" {
			past.Damage = append(past.Damage, d)
		}
	}
	return past
}

func (j judge) everServed(node string) bool {
	return slices.Contains(j.Past.Served, node) || j.run.RespondedAt(node, 0) != record.Never
}
