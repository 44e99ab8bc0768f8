package catalogue

import (
	"cmp"
	"strings"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
)

// KindOf returns the Kind to record for a fault, or nil if the fault can be looked up by name.
func KindOf(f nemesis.Fault) *nemesis.Kind {
	if _, known := Find(f.Name); known && !f.Custom {
		return nil
	}
	return &nemesis.Kind{Class: cmp.Or(f.Class, nemesis.ClassOther), Halts: f.Halts, Evidence: f.Evidence, Role: f.Role}
}

// Recorded returns the fault that an event refers to, as far as it can be reconstructed without the system's
// definition. Class is empty if nothing is known about the fault.
func Recorded(e nemesis.Event) nemesis.Fault {
	if e.Fault == player.ChangeRoles && e.Combination == nil && !e.Custom() { // before record version 3, it had no script
		return nemesis.Fault{Name: e.Fault, Class: nemesis.ClassMembership, Affects: nemesis.SomeTargets}
	}
	if f, known := Find(e.Fault); known && !e.Custom() {
		return f
	}
	f := nemesis.Fault{Name: e.Fault, Custom: e.Custom()}
	switch {
	case e.Kind != nil:
		f.Class, f.Halts, f.Evidence, f.Role = e.Kind.Class, e.Kind.Halts, e.Kind.Evidence, e.Kind.Role
	case e.Shown != nil: // a built-in fault that runs commands
		f.Class = nemesis.ClassOperator
	default:
		for _, a := range primitive.ServiceFaults {
			if strings.HasPrefix(e.Fault, a.Verb) {
				f.Class, f.Halts, f.Evidence = a.Action.Class, a.Action.Halts, a.Action.Evidence
			}
		}
	}
	if e.Shown != nil && f.Evidence == nil {
		f.Evidence = []nemesis.Evidence{nemesis.OfCommand}
	}
	return f
}

// EffectOf returns the effect of the injection that an install event records. If the event states none, its fault
// is looked up. A fault that chooses what to do, such as the search for crash points, has the effect of its choice.
func EffectOf(e nemesis.Event) nemesis.Effect {
	effect := e.Effect
	if effect == (nemesis.Effect{}) {
		f, builtIn := Find(e.Fault)
		if !builtIn || e.Kind != nil {
			f = Recorded(e)
		}
		effect = f.Declared()
	}
	switch {
	case e.Damage != nil:
		effect.Files, effect.Process = faultspec.FilesModified, faultspec.ProcessMayExit
	case e.CrashPoint.FailedCall():
		effect.Files, effect.Process = faultspec.FilesFailedCall, faultspec.ProcessMayExit
	}
	return effect
}

// RoleOf returns the role that the fault of an event targeted.
func RoleOf(e nemesis.Event) nemesis.Role {
	f := Recorded(e)
	if !f.IsAimed() {
		return f.Role
	}
	switch word, _, _ := strings.Cut(e.Aim, ":"); word {
	case "leader", "leaders":
		return nemesis.Role{Is: nemesis.RoleLeader, Did: f.Role.Did}
	case "followers":
		return nemesis.Role{Is: nemesis.RoleFollower, Did: f.Role.Did}
	}
	return nemesis.Role{}
}

// StoppedCleanly reports whether the event shows that the program can stop cleanly on its signal.
func StoppedCleanly(e nemesis.Event) bool {
	return e.CleanShutdown || e.Result == nemesis.ResultInstalled && Recorded(e).Requires(nemesis.ToStop)
}
