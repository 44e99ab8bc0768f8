package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis/script"
)

// ScriptFault is the name of the fault that plays a user's [script.Script].
const ScriptFault = "script"

// partitioningSteps are the steps that cut links.
var partitioningSteps = []script.Form{script.Isolate, script.Partition, script.Cut, script.Drop}

// scriptFault returns the fault that plays s. Its value is the whole script, so a stored run needs no other file.
func scriptFault(s script.Script) Fault {
	f := Fault{
		Name: ScriptFault, Summary: "play a script of faults, again and again",
		Details: "Whatever the script leaves in place is healed when it ends.",
		Proof:   "each step is verified like the fault that does the same alone",
		Class:   ClassOther, OnRequest: true, Minimum: 1, Takes: ClaimEverything, Patience: 2 * time.Minute,
		Effect: scriptEffect(s), script: &s,
		Suits: func(c cluster.Cluster) error { return canPlay(s, c) },
		Do:    func(_ context.Context, scene *Scene) (Installed, Outcome) { return installScript(s, scene) },
	}
	f.Value = Value{Meaning: "the path of the script, or its steps, separated by semicolons", Now: s.String(),
		With: func(value string) (Fault, error) {
			loaded, err := script.Load(value)
			return scriptFault(loaded), err
		}}
	return f
}

func scriptEffect(s script.Script) Effect {
	e := Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched, Network: faultspec.NetworkIntact}
	if s.Has(script.Crash) {
		e.Files = faultspec.FilesUnsynced
		e.Process = faultspec.ProcessKilled
	} else if s.Has(script.Pause) {
		e.Process = faultspec.ProcessPaused
	}
	if s.Has(partitioningSteps...) {
		e.Network = faultspec.NetworkPartitioned
	} else if s.Has(script.Hold) {
		e.Network = faultspec.NetworkConnections
	}
	return e
}

// canPlay returns an error that names the first step of s that c does not support.
func canPlay(s script.Script, c cluster.Cluster) error {
	if len(s.Steps) == 0 { // the list of faults asks whether a typical script would work
		s = mustParse("isolate any")
	}
	for _, step := range s.Steps {
		for _, missing := range primitives[step.Form].needs {
			if err := missing(c); err != nil {
				return fmt.Errorf("the step %q needs %w", step, err)
			}
		}
	}
	if cluster.TraitsOf(c).Attached != nil && s.Has(script.Crash) && s.Has(partitioningSteps...) {
		return fmt.Errorf("a script that both crashes and partitions nodes needs %s", ownNodes)
	}
	return hasAll(c, s.NodeIDs())
}

func installScript(s script.Script, scene *Scene) (Installed, Outcome) {
	watcher, watches := scene.View.(Watcher)
	if !watches {
		return nil, Skipped(errors.New("the nodes cannot be observed"))
	}
	return newPlayer(s, scene, watcher), Outcome{Result: ResultInstalled, Combination: &Combination{Script: s.String()}}
}

// Script returns the script of [ScriptFault], or nil for any other fault.
func (f Fault) Script() *script.Script { return f.script }

// Script returns the script of the selected [ScriptFault], or nil if there is none.
func (s Selection) Script() *script.Script {
	for _, f := range s.faults {
		if f.script != nil {
			return f.script
		}
	}
	return nil
}

// RecordsActions reports whether the fault acts only after its injection, and lists those actions in its heal event.
func (f Fault) RecordsActions() bool { return f.Combines() || f.script != nil }

// Steps returns the script that the entry plays. It is empty unless the fault is [ScriptFault].
func (p Planned) Steps() script.Script {
	s, _ := script.Parse(p.Script) // an entry without a valid script plays the one that the run has selected
	return s
}

// playing returns the fault with the script of a schedule's entry, which a minimization may have shortened.
func (f Fault) playing(p Planned) Fault {
	if s := p.Steps(); len(s.Steps) > 0 {
		return scriptFault(s)
	}
	return f
}
