package nemesis

import (
	"cmp"
	"strings"
)

// Kind holds the properties of a fault that checkers need. A run records it for custom faults, because the program that
// checks the run may not know the system that defines them.
type Kind struct {
	Class    string     `json:"class"`
	Halts    bool       `json:"halts,omitempty"`
	Evidence []Evidence `json:"evidence,omitempty"`
	Role     Role       `json:"role,omitzero"`
}

// KindOf returns the Kind to record for a fault, or nil if the fault can be looked up by name.
func KindOf(f Fault) *Kind {
	if _, known := Find(f.Name); known && !f.custom {
		return nil
	}
	return &Kind{Class: cmp.Or(f.Class, ClassOther), Halts: f.Halts, Evidence: f.Evidence, Role: f.Role}
}

// Custom reports whether the event is that of a system's custom fault, even if a built-in fault has its name.
func (e Event) Custom() bool { return e.Kind != nil || e.Shown != nil }

// Recorded returns the fault that an event refers to, as far as it can be reconstructed without the system's
// definition. Class is empty if nothing is known about the fault.
func Recorded(e Event) Fault {
	if f, known := Find(e.Fault); known && !e.Custom() {
		return f
	}
	f := Fault{Name: e.Fault, custom: e.Custom()}
	switch {
	case e.Kind != nil:
		f.Class, f.Halts, f.Evidence, f.Role = e.Kind.Class, e.Kind.Halts, e.Kind.Evidence, e.Kind.Role
	case e.Shown != nil: // a built-in fault that runs commands
		f.Class = ClassOperator
	default:
		for _, a := range serviceFaults {
			if strings.HasPrefix(e.Fault, a.verb) {
				f.Class, f.Halts, f.Evidence = a.action.Class, a.action.Halts, a.action.Evidence
			}
		}
	}
	if e.Shown != nil && f.Evidence == nil {
		f.Evidence = []Evidence{OfCommand}
	}
	return f
}
