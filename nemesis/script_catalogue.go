package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/nemesis/script"
)

// A scriptedPartition is a built-in fault whose injection plays a script. The script ends with one partition in place,
// which is the fault that the schedule holds and heals. The actions before it are the [Outcome.LeadUp].
type scriptedPartition struct {
	example string // the script as a user could write it
	// compose returns the script of one injection, or why the fault must be skipped.
	compose func(ctx context.Context, s *Scene) (string, error)
}

// on fills in f as that fault.
func (sp scriptedPartition) on(f Fault) Fault {
	f.Class = ClassNetwork
	f.KeepsQuorum = true
	f.OnRequest = true
	f.RealNodes = true
	f.Minimum = 3
	f.Uses = []Ability{ToCut, toReportLeader, toWait}
	f.Takes = ClaimEverything
	f.Proof = stepProof
	f.Patience = stepTimeout
	f.Steps = mustParse(sp.example).Lines()
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) { return sp.install(ctx, s, f.Name) }
	return f
}

func mustParse(text string) script.Script {
	s, err := script.Parse(text)
	if err != nil {
		panic(fmt.Sprintf("a built-in script is invalid: %v", err))
	}
	return s
}

func (sp scriptedPartition) install(ctx context.Context, s *Scene, name string) (Installed, Outcome) {
	watcher, watches := s.View.(Watcher)
	if !watches || !s.canTestLiveness() {
		return nil, Skipped(errors.New("coup cannot watch the clients"))
	}
	text, err := sp.compose(ctx, s)
	if err != nil {
		return nil, Skipped(err)
	}
	if err := s.expectProgress(ctx, IDs(s.Cluster)); err != nil {
		return nil, Skipped(fmt.Errorf("the cluster has not recovered: %w", err))
	}
	p := newPlayer(mustParse(text), s, watcher, playOptions{})
	defer context.AfterFunc(ctx, p.stop)()
	p.play(ctx)
	p.startClients()
	p.proofs.Wait()
	if len(p.network.cuts) == 0 {
		p.stop()
		return nil, Skipped(errors.New("it " + p.unfinished))
	}
	last := p.network.cuts[len(p.network.cuts)-1].ScriptAction
	outcome := last.Install.Outcome.Unless(p.failure)
	for _, a := range p.actions[:slices.Index(p.actions, last)] {
		outcome.LeadUp = append(outcome.LeadUp, *a)
	}
	if p.unfinished != "" {
		outcome.Notes = []string{fmt.Sprintf("%s %s.", name, p.unfinished)}
	}
	p.stop()
	partition := p.network.partition
	partition.Targets = outcome.Targets
	return partition, outcome
}
