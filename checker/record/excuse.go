package record

import (
	"path"
	"slices"
)

// An Excuse is a period in which a rule allows what would otherwise be a failure, such as an exit or an outage.
type Excuse struct {
	Rule string `json:"rule"`           // ID of the rule in the table of excuses
	Node string `json:"node,omitempty"` // empty for the whole cluster
	// Fault and FaultID identify the injection that the excuse follows from. Fault is empty if there is none.
	Fault   string `json:"fault,omitempty"`
	FaultID int    `json:"fault_id,omitempty"`
	// Span is when the excuse holds, since its run began. It ends with the record at the latest.
	Span
	// In is the directory of the excuse's run, if the verdict combines several runs.
	In string `json:"in,omitempty"`
}

// maxExcuses bounds the entries of one rule in Scope.Excuses when runs are merged, since a soak has no end. The verdict
// of each run still lists all of its own.
const maxExcuses = 50

// AddExcuses records that a verdict applied some excuses. An excuse counts once, however much it covered.
func AddExcuses(s *Scope, excuses ...Excuse) {
	for _, x := range excuses {
		if !slices.Contains(s.Excuses, x) {
			s.Excuses = append(s.Excuses, x)
			s.countExcuses(x.Rule, 1)
		}
	}
}

func (s *Scope) countExcuses(rule string, n int) {
	if s.ExcuseCounts == nil {
		s.ExcuseCounts = map[string]int{}
	}
	s.ExcuseCounts[rule] += n
}

// mergeExcuses adds the excuses of another run to s.
func (s *Scope) mergeExcuses(other *Scope) {
	listed := map[string]int{}
	s.Excuses = slices.DeleteFunc(slices.Concat(s.Excuses, other.Excuses), func(x Excuse) bool {
		listed[x.Rule]++
		return listed[x.Rule] > maxExcuses
	})
	for rule, n := range other.ExcuseCounts {
		s.countExcuses(rule, n)
	}
}

// ScopeIn returns a copy of s for a verdict that combines several runs, with dir as the directory of its excuses and
// losses. It returns nil if s is nil.
func ScopeIn(s *Scope, dir string) *Scope {
	if s == nil {
		return nil
	}
	located := *s
	located.Excuses, located.Consistency = slices.Clone(s.Excuses), s.Consistency.in(dir)
	for i, x := range located.Excuses {
		located.Excuses[i].In = path.Join(dir, x.In)
	}
	return &located
}
