package player

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/generator"
	"coup/nemesis/script"
)

// The faults that play scripts.
const (
	ScriptFault      = "script"       // plays a user's script
	CombinationFault = "combination"  // plays a new random script each time
	ChangeRoles      = "change-roles" // the same, but each script has spare nodes, and changes the members
)

// Faults lists those faults.
var Faults = []nemesis.Fault{scriptPlayer{generates: true, ofRoles: true}.fault(),
	scriptPlayer{generates: true}.fault(), scriptPlayer{}.fault()}

// A scriptPlayer describes one of them.
type scriptPlayer struct {
	playOptions
	script    script.Script // may be empty if it generates one
	generates bool
	ofRoles   bool
	palette   *generator.Palette // nil until the cluster is known
	left      time.Duration      // as in generator.Palette
}

func (sp scriptPlayer) fault() nemesis.Fault {
	f := nemesis.Fault{Proof: "each step is verified like the fault that does the same alone", Class: nemesis.ClassOther, OnRequest: true,
		Minimum: 1, Takes: nemesis.ClaimEverything, Patience: 2 * time.Minute, Effect: sp.effect(), Do: sp.install}
	f = f.Configured(&sp)
	if sp.ofRoles {
		f.Name = ChangeRoles
		f.Strategy = "roles"
		f.Summary = "play a random script that adds, promotes, demotes, replaces and removes members during other faults"
		f.Details = "Before it heals them, a smallest majority must acknowledge a write, catch up and remove a member."
		f.Class = nemesis.ClassMembership
		f.Minimum = 3
		f.RealNodes = true
		f.Systems = "any system with a membership API"
		f.Uses = []nemesis.Ability{nemesis.ToGrow, toChangeMembers, nemesis.ToKill, nemesis.ToCut, nemesis.RoomForOne}
		return f
	}
	if sp.generates {
		f.Name = CombinationFault
		f.Strategy = CombinationFault
		f.Summary = "play a random script in which partitions, crashes, elections and other faults overlap"
		f.Details = "It ends with a test of a smallest majority, and then of all nodes."
		f.Uses = []nemesis.Ability{toCombine}
		return f
	}
	f.Name = ScriptFault
	f.Summary = "play a script of faults, again and again"
	f.Details = "Whatever the script leaves in place is healed when it ends."
	if f.Failpoints = sp.script.Has(script.Breakages...); sp.script.Has(script.SlowSyncs) {
		f.Below = cluster.Disk
	} else if f.Failpoints {
		f.Below = cluster.Clock
	}
	f.Suits = func(c cluster.Cluster) error { return canPlay(sp.script, c) }
	// The value is the whole script, so a stored run needs no other file.
	f.Value = nemesis.Value{Meaning: "the path of the script, or its steps, separated by semicolons", Now: sp.script.String(),
		With: func(value string) (nemesis.Fault, error) {
			other := sp
			var err error
			other.script, err = script.Load(value)
			return other.fault(), err
		}}
	return f
}

// playing returns the fault with a change to how it plays scripts, if it does.
func playing(f nemesis.Fault, change func(*scriptPlayer)) nemesis.Fault {
	if !RecordsActions(f) {
		return f
	}
	sp := *nemesis.ConfigOf[scriptPlayer](f)
	change(&sp)
	changed := sp.fault()
	changed.Weight = f.Weight
	return changed
}

func (sp scriptPlayer) effect() nemesis.Effect {
	may := func(forms ...script.Form) bool { return sp.script.Has(forms...) || sp.mayGenerate(forms) }
	e := nemesis.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched,
		Network: faultspec.NetworkIntact}
	if sp.script.Has(script.RevertFiles) {
		e.Files = faultspec.FilesModified
		e.Process = faultspec.ProcessMayExit
	} else if may(script.Crashes...) || sp.script.Has(script.Expel) {
		e.Files = faultspec.FilesUnsynced
		e.Process = faultspec.ProcessKilled
	} else if may(script.Terminate) {
		e.Process = faultspec.ProcessKilled
	} else if may(script.Pause) {
		e.Process = faultspec.ProcessPaused
	}
	if may(script.Partitions...) {
		e.Network = faultspec.NetworkPartitioned
	} else if may(script.Hold, script.LoseResponses) {
		e.Network = faultspec.NetworkConnections
	}
	return e
}

func (sp scriptPlayer) mayGenerate(forms []script.Form) bool {
	if !sp.generates || len(sp.script.Steps) > 0 {
		return false
	}
	return sp.palette == nil || slices.ContainsFunc(forms, sp.palette.Has)
}

// canPlay returns an error that names the first step of s that c does not support.
func canPlay(s script.Script, c cluster.Cluster) error {
	if len(s.Steps) == 0 { // the list of faults asks whether a typical script would work
		s = script.MustParse("isolate any")
	}
	for _, step := range s.Steps {
		if err := canTake(step.Form, c); err != nil {
			return fmt.Errorf("%s has the step %q, which needs %w", ScriptFault, step, err)
		}
	}
	if cluster.TraitsOf(c).Attached != nil && s.Has(script.Exits...) && s.Has(script.Partitions...) {
		return fmt.Errorf("a script that both crashes and partitions nodes needs %s", nemesis.OwnNodes)
	}
	return nemesis.HasAll(c, s.NodeIDs())
}

func canTake(form script.Form, c cluster.Cluster) error {
	for _, missing := range handlers[form].needs {
		if err := missing(c); err != nil {
			return err
		}
	}
	return nil
}

func (sp scriptPlayer) install(ctx context.Context, scene *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	watcher, watches := scene.View.(nemesis.Watcher)
	if !watches {
		return nil, nemesis.Skipped(errors.New("the nodes cannot be observed"))
	}
	s := sp.script
	if sp.generates && len(s.Steps) == 0 {
		s = sp.generate(ctx, scene)
	} else if sp.generates { // a replay omits what its cluster does not support
		s = s.Filter(func(i int) bool { return canTake(sp.script.Steps[i].Form, scene.Cluster) == nil })
	}
	p := newPlayer(ctx, s, scene, watcher, sp.playOptions)
	p.generated = sp.generates
	p.ofRoles = sp.ofRoles
	return p, nemesis.Outcome{Result: nemesis.ResultInstalled, Combination: &nemesis.Combination{Script: s.String()}}
}

// Combines reports whether the fault is the built-in [CombinationFault].
func Combines(f nemesis.Fault) bool { return IsRandom(f) && f.Name == CombinationFault }

// IsRandom reports whether the fault is the built-in [CombinationFault] or [ChangeRoles].
func IsRandom(f nemesis.Fault) bool {
	sp := nemesis.ConfigOf[scriptPlayer](f)
	return sp != nil && sp.generates
}

// RecordsActions reports whether the fault acts only after its injection, and lists those actions in its heal event.
func RecordsActions(f nemesis.Fault) bool { return nemesis.ConfigOf[scriptPlayer](f) != nil }

// Paced returns the fault whose scripts expect a failover to take a time, and the run to have a time left.
func Paced(f nemesis.Fault, failover, left time.Duration) nemesis.Fault {
	return playing(f, func(sp *scriptPlayer) {
		sp.failover = failover
		sp.left = max(left, time.Millisecond)
	})
}

// Playing returns the fault that plays s, if it plays scripts.
func Playing(f nemesis.Fault, s script.Script) nemesis.Fault {
	return playing(f, func(sp *scriptPlayer) { sp.script = s })
}

// CountingIn returns the fault whose scripts count crash points in, and choose them by, the coverage of a run.
func CountingIn(f nemesis.Fault, coverage *crashpoint.Coverage) nemesis.Fault {
	return playing(f, func(sp *scriptPlayer) { sp.coverage = coverage })
}

// ScriptOf returns the script of [ScriptFault], or nil for any other fault.
func ScriptOf(f nemesis.Fault) *script.Script {
	sp := nemesis.ConfigOf[scriptPlayer](f)
	if sp == nil || sp.generates {
		return nil
	}
	return &sp.script
}
