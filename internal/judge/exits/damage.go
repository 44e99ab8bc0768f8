package exits

import (
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/internal/faultspec"
)

// Past holds what earlier runs on the same nodes, such as the windows of a soak, mean for the next one.
type Past struct {
	Served []string `json:"served,omitempty"` // the nodes that have served
	Damage []Damage `json:"damage,omitempty"` // at most one for each node
}

// A Damage is the stored form of a excuses.Damage.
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
func (j judge) damage(node string, within record.Span) (found Damage) {
	var faults []record.Fault
	for _, d := range j.Past.Damage {
		faults = append(faults, record.Fault{Name: d.Fault, Targets: []string{d.Node},
			Effect: record.Effect{Files: d.Files}, Begun: math.MinInt64})
	}
	rule := excuses.DamageRule{Verified: func(node string, loss record.Fault) time.Duration {
		return j.run.RespondedAt(node, loss.From)
	}}
	for _, d := range slices.Backward(rule.Damages(append(faults, j.run.Faults...))) {
		if d.Node != node || d.From > within.To || d.To < within.From {
			continue
		}
		found = Damage{node, d.Fault.Name, d.Fault.Effect.Files, within.To >= d.Exposed}
		if found.Files != faultspec.FilesFailedCall { // it outlasts any other
			break
		}
	}
	return found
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
