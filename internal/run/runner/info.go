package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/register"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/internal/version"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/findings"
)

// KnownFailures returns the failures that the system or the user lists as known.
func (s Setup) KnownFailures() []checker.KnownFailure {
	if listing, ok := s.System.(systems.KnownToFail); ok {
		return slices.Concat(listing.KnownFailures(), s.Known)
	}
	if s.System == nil {
		return s.Known
	}
	return slices.Concat(s.Known, findings.Of(s.System.Name(), s.Options.Binary))
}

// Info returns the initial content of run.json.
func (s Setup) Info(now time.Time) (rundir.Info, error) {
	if s.Options.LoseUnsynced && s.Options.Environment != simulatedEnvironment {
		s.Options.DiskRules = CurrentDiskRules
	}
	if _, err := s.Options.nodeArguments(); err != nil {
		return rundir.Info{}, fmt.Errorf("the node flag %w", err)
	}
	options, err := json.Marshal(s.Options)
	if err != nil {
		return rundir.Info{}, fmt.Errorf("encode the options: %w", err)
	}
	versions := map[string]string{"go": runtime.Version(), "coup": s.Version}
	var lease *register.LeaseBound
	var program, server *rundir.Program
	if s.Simulate != nil {
		versions["raftnode"] = s.Version // simulated nodes are part of this program
	} else {
		key := rundir.VersionKey(s.System.Name())
		versions[key] = version.File(s.Options.Binary)
		program = rundir.ProgramAt(s.Options.Binary)
		if p, ok := s.System.(systems.Packaged); ok {
			release, path := p.Product(context.Background())
			versions[key], server = cmp.Or(release, versions[key]), rundir.ProgramAt(path)
		}
		if leased, ok := s.System.(systems.Leased); ok {
			lease = leased.LeaseBound(s.Options.Settings())
		}
	}
	client := ""
	if own, ok := s.System.(systems.OwnClient); ok {
		client = own.OwnClient()
	}
	build := ""
	if s.Simulate == nil {
		build = identifyBuild(s.System, rundir.Info{Versions: versions, Program: program, Server: server}).id
	}
	scope := s.scope()
	commit, err := s.commit()
	if err != nil {
		record.Warn(&scope, fmt.Sprintf("The run cannot record the commit of the system under test: %v", err))
	}
	_, offset := now.Local().Zone()
	return rundir.Info{
		Name: s.Options.Name, Seed: s.Options.Seed, Command: s.Command, Environment: s.Options.Environment,
		Versions: versions, Program: program, Server: server, Build: build, Commit: commit, EarlierPasses: s.EarlierPasses,
		Options: options, Plan: s.Options.Spec(s.Faults).Requirements(), Started: now.UTC(),
		Recipe: s.recipe(), Scope: scope, UTCOffset: &offset, Known: s.KnownFailures(),
		Extension: rundir.ExtensionFor(s.Options.Workload), Endpoints: endpointsOf(traits(s.System)),
		Findings: s.untestedFaults(),
		Check: rundir.CheckOptions{
			AllowNoFaults: len(s.Faults) == 0, Troubled: len(s.Options.Trouble) > 0, Members: members(s.Options),
			SelfContained: len(traits(s.System).Services) == 0 && traits(s.System).Attached == nil,
			MaxGap:        maxGap(s.System), Failover: traits(s.System).Failover,
			Restart: traits(s.System).Restart(s.Options.Nodes), Start: traits(s.System).Start, Client: client,
			Model: s.Options.Model(), Isolation: isolation(s.Options, s.System), Lease: lease,
			Processes:      s.exitRules(),
			Consistency:    consistency(s.Options, s.System),
			Queue:          systems.QueueGuarantee(s.System),
			ExpectedErrors: traits(s.System).ExpectedErrors,
			Waivers:        waiversOf(s.System),
			Definitions:    definitionsOf(s.System),
			AutoCompacts:   s.capabilities().AutoCompacts,
			Operations:     s.Options.operations(s.capabilities()),
			LeaseReads:     s.Options.leaseReads() > 0, ActionLogs: s.Options.ActionLog && s.Simulate == nil,
		},
	}, nil
}

// isolation returns the level to check transactions against: the one in the options, or else the one that the system
// guarantees.
func isolation(o Options, of systems.System) string {
	if promising, ok := of.(systems.Isolating); ok && o.Isolation == "" {
		return promising.Isolation()
	}
	return o.Isolation
}

// traits returns a system's traits, or the zero value for the simulator's nil system.
func traits(of systems.System) (t cluster.Traits) {
	if of != nil {
		t = of.Traits()
	}
	return t
}

// maxGap returns how long a healthy quorum of a system may go without a successful operation. It allows for two
// failovers, because the first election after a fault may fail. 0 selects the checker's default, for systems with a
// fast failover.
func maxGap(of systems.System) time.Duration {
	if traits(of).Failover == 0 {
		return 0
	}
	return checker.MaxGap + 2*traits(of).Failover
}

// members returns the names of the cluster's initial nodes.
func members(o Options) (all []string) {
	for i := range o.Nodes {
		all = append(all, fmt.Sprint("n", i+1))
	}
	return all
}

// recipe returns how the steps of a recipe are measured; nil if the run has none.
func (s Setup) recipe() *rundir.Recipe {
	if s.Options.Recipe == "" {
		return nil
	}
	r := &rundir.Recipe{Name: s.Options.Recipe}
	if recipe, err := catalogue.FindRecipe(r.Name); err == nil && recipe.Graceful {
		if electing, ok := s.System.(systems.Electing); ok {
			r.ElectionTimeout = electing.ElectionTimeout(s.Options.Settings())
		}
	}
	return r
}
