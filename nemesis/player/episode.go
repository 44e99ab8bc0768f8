package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/generator"
	"coup/nemesis/liveness"
	"coup/nemesis/maintenance"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// This file decides which steps the random scripts of a run may have.

// removingFault removes a member and adds it again, and changingFaults make all other changes.
const removingFault = "late-after-reconfig"

var changingFaults = []string{ChangeRoles, reconfig.ConcurrentReconfig}

// enablers holds the faults that a run must have for a random script to take a step. Whatever a user excludes is
// therefore also excluded from those scripts.
var enablers = map[script.Form][]string{
	script.Isolate:         {"isolate-follower"},
	script.Drop:            {"isolate-follower", "one-way"},
	script.Cut:             {"isolate-follower", "bridge"},
	script.Elect:           {"isolate-leader"},
	script.AwaitLeader:     {"isolate-leader"},
	script.Crash:           {"kill-node"},
	script.Pause:           {"pause-leader"},
	script.CrashAt:         {"kill-node", crashfault.SearchName},
	script.StallAt:         {"stall-point"},
	script.SlowSyncs:       {"slow-fsync"},
	script.Remove:          {removingFault},
	script.Add:             {removingFault},
	script.AddLearner:      changingFaults,
	script.Promote:         changingFaults,
	script.Demote:          changingFaults,
	script.Replace:         changingFaults,
	script.StartSpare:      changingFaults,
	script.AddSpareVoter:   changingFaults,
	script.AddSpareLearner: changingFaults,
	script.Move:            append([]string{"kill-node"}, changingFaults...),
	script.RequireRemoval:  changingFaults,
	script.Transfer:        {ChangeRoles},
	script.Hold:            {"late-after-restart"},
	script.HoldTransfer:    {"late-after-snapshot"},
	script.LoseResponses:   {"lose-response"},
	script.WriteLarge:      {"flood-leader"},
	script.Flood:           {"flood-leader", "split"},
	script.StopClients:     nil,
	script.RequireCatchUp:  {"isolate-minority", "split"},
}

// paletteFor returns what random scripts may do to a cluster in a run with some faults. has reports whether the run has
// a fault.
func paletteFor(c cluster.Cluster, has func(fault string) bool) *generator.Palette {
	hasAll := func(faults ...string) bool {
		return !slices.ContainsFunc(faults, func(f string) bool { return !has(f) })
	}
	p := &generator.Palette{Nodes: len(c.Nodes()), KillsAny: hasAll("kill-leader", "kill-all"),
		FailsCalls: hasAll("fail-fsync", "fail-write")}
	for _, form := range script.Forms {
		faults, optional := enablers[form]
		if optional && hasAll(faults...) && canTake(form, c) == nil && suitsEpisodes(form, c) {
			p.Forms = append(p.Forms, form)
		}
	}
	return p
}

func suitsEpisodes(form script.Form, c cluster.Cluster) bool {
	switch form {
	case script.Move:
		return canMove(c)
	case script.Crash, script.CrashAt:
		// An attached container loses its network when it dies, so its links could not be proven to be restored.
		return cluster.TraitsOf(c).Attached == nil
	case script.Isolate, script.Drop, script.Cut, script.Elect, script.AwaitLeader, script.Flood, script.RequireCatchUp:
		return len(c.Nodes()) >= 3 && nemesis.ToCut(c) == nil
	}
	return true
}

func anyFault(string) bool { return true }

func toCombine(c cluster.Cluster) error {
	if !paletteFor(c, anyFault).Combines() {
		return errors.New("at least two kinds of faults, such as a partition and a restart")
	}
	return nil
}

// ScriptsOn returns the faults of a run, with those that play scripts prepared for its cluster. own are the system's
// faults. If restricted is set, random scripts do only what the other faults do alone, and the seed decides how often.
func ScriptsOn(c cluster.Cluster, faults, own []nemesis.Fault, restricted bool, seed uint64) []nemesis.Fault {
	has := func(name string) bool {
		// A fault with a value is restricted in a way that its step is not.
		return !restricted || slices.ContainsFunc(faults, func(f nemesis.Fault) bool {
			return f.Name == name && !f.Custom && (f.Value.Now == "" || !f.HoldsMessages)
		})
	}
	prepared := slices.Clone(faults)
	for i, f := range faults {
		prepared[i] = playing(f, func(sp *scriptPlayer) {
			sp.own = own
			if !sp.generates {
				return
			}
			sp.palette = paletteFor(c, func(name string) bool { return has(name) || sp.implies(name) })
			sp.palette.Seed = seed
			for _, operation := range maintenance.Among(own) {
				if has(nemesis.UnderLoad.Of(operation)) && nemesis.ToWait(c) == nil {
					sp.palette.Operations = append(sp.palette.Operations, operation)
				}
			}
		})
	}
	return prepared
}

// implies reports whether the fault's own scripts do what another fault does, even if the run lacks that one.
func (sp scriptPlayer) implies(fault string) bool {
	return sp.ofRoles && slices.Contains([]string{removingFault, reconfig.ConcurrentReconfig, "isolate-minority", "split",
		"isolate-follower"}, fault)
}

// Generates reports whether the fault is [CombinationFault], and the run leaves it something to combine.
func Generates(f nemesis.Fault) bool {
	sp := nemesis.ConfigOf[scriptPlayer](f)
	return Combines(f) && (sp.palette == nil || sp.palette.Combines())
}

// generate returns a random script.
func (sp scriptPlayer) generate(ctx context.Context, s *nemesis.Scene) script.Script {
	if sp.palette == nil || !sp.palette.Combines() { // the user has asked for it by name
		sp.palette = paletteFor(s.Cluster, anyFault)
	}
	palette := *sp.palette
	palette.Failover = sp.failoverOn(s.Cluster).Round(100 * time.Millisecond)
	palette.Left = sp.left
	if sp.ofRoles { // the first step shows that the system makes progress
		palette.Spares = sparesFor(s.Cluster)
	} else if !liveness.OwesProgress(ctx, s) {
		palette = palette.Without(script.RequireCatchUp, script.Flood)
	}
	if _, err := liveness.WriterOf(s); err != nil {
		palette = palette.Without(script.WriteLarge, script.Flood)
	}
	return generator.Episode(palette, random.Stream(uint64(s.Rand.IntN(1<<31-1)), "episode"))
}
