package player

import (
	"cmp"
	"slices"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/script"
)

// This file records the steps of a player, and their actions.

// fail ends the script, unless err is nil.
func (p *player) fail(err error) {
	if err == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = cmp.Or(p.failure, err)
	p.stop()
}

// Violation returns the violation that listings of the members have shown so far, or nil.
func (p *player) Violation() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.violation
}

// recordStep notes that a replay must take a step.
func (p *player) recordStep(index int, step script.Step) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken[index] = step
}

// begin records that an action is about to change the cluster like a fault. It is unproven until prove is called.
func (p *player) begin(fault string, targets ...string) *nemesis.ScriptAction {
	now := p.now()
	a := &nemesis.ScriptAction{Heal: nemesis.Event{Fault: fault, Phase: nemesis.Heal},
		Install: nemesis.Event{Fault: fault, Phase: nemesis.Install,
			Start: now, End: now, Outcome: nemesis.Outcome{Result: nemesis.ResultIndeterminate, Targets: targets}}}
	if leader := p.watcher.Watch().Leader(0, ""); leader != "" {
		a.Install.Leaders = []string{leader}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.actions = append(p.actions, a)
	return a
}

// beginNamed is like begin for an action that resembles no single fault.
func (p *player) beginNamed(name string, targets ...string) *nemesis.ScriptAction {
	a := p.begin(CombinationFault, targets...)
	a.Name = name
	a.Install.Effect = nemesis.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched,
		Network: faultspec.NetworkIntact, Quorum: faultspec.QuorumMayBeLost}
	return a
}

// prove records the evidence that an action has taken effect, or the error of its proof.
func (p *player) prove(a *nemesis.ScriptAction, evidence nemesis.Outcome, err error) {
	evidence.Result = cmp.Or(evidence.Result, nemesis.ResultInstalled)
	a.Install.End = p.now()
	a.Install.Outcome = a.Install.Merge(evidence).Unless(err)
}

// undo calls heal to undo an action, and records the evidence. If that fails, it can be called again.
func (p *player) undo(a *nemesis.ScriptAction, heal func() nemesis.Outcome) nemesis.Outcome {
	if a.Heal.Result != nemesis.ResultHealed {
		a.Heal.Start = cmp.Or(a.Heal.Start, p.now())
		a.Heal.Outcome = heal()
		a.Heal.End = p.now()
	}
	return a.Heal.Outcome
}

// withRecord adds the steps and the actions to the outcome of healing.
func (p *player) withRecord(o nemesis.Outcome) nemesis.Outcome {
	o.Combination.Script = p.played().String()
	o.Targets = nil
	for _, a := range p.actions {
		o.Combination.Actions = append(o.Combination.Actions, *a)
		o.Targets = append(o.Targets, nemesis.Without(a.Install.Targets, o.Targets...)...)
		for _, node := range a.Install.Targets {
			if a.Install.Processes[node].State == "dead" {
				o.Crashes++
			}
		}
	}
	proven := func(a *nemesis.ScriptAction) bool {
		changesRoles := a.ChangesMembers() || a.Name == nemesis.TransferLeadership
		return a.Install.Result == nemesis.ResultInstalled && (changesRoles || !p.ofRoles)
	}
	tested := slices.ContainsFunc(p.actions, proven)
	if p.ofRoles {
		tested = slices.ContainsFunc(p.actions[p.prepared:], proven)
	}
	switch {
	case p.unfinished != "" && (!p.generated || p.ofRoles && !tested):
		o.Untested = p.unfinished
	case !tested && p.ofRoles:
		o.Untested = "ended before a change of roles was proven"
	case !tested:
		o.Untested = "ended before any of its actions was proven"
	}
	return o
}

// played returns the script that repeats this playing.
func (p *player) played() script.Script {
	steps := slices.Clone(p.script.Steps)
	for i, step := range p.taken {
		steps[i] = step
	}
	return script.Script{Steps: steps}.Filter(func(i int) bool {
		_, taken := p.taken[i]
		return taken
	})
}
