package catalogue

import (
	"slices"

	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
)

// simpler lists, for a fault, those that do a part of what it does and are easier to cause by hand.
var simpler = map[string][]string{
	"kill-all-stalled":      {"kill-all-syncing", "kill-all"},
	"kill-all-syncing":      {"kill-all"},
	"kill-all":              {"kill-leader", "kill-node"},
	"power-off":             {"kill-all"},
	"kill-isolated-leader":  {"isolate-leader", "kill-leader"},
	"pause-isolated-leader": {"isolate-leader", "pause-leader"},
	"rewind-leader":         {"isolate-leader"},
	"deposed-candidate":     {"isolate-leader"},
	"stale-candidate":       {"isolate-follower"},
	IsolateMinority:         {"isolate-leader"},
	FloodLeader:             {"isolate-leader"},
	"elect-node":            {"isolate-leader"},
	"leader-churn":          {"isolate-leader"},
	"late-after-election":   {"isolate-leader"},
	"late-after-restart":    {"kill-node"},
	"late-after-snapshot":   {"isolate-follower"},
	"kill-starting":         {"kill-node"},
	"torn-write":            {"kill-node"},
	"fail-fsync":            {"kill-node"},
	"fail-write":            {"kill-node"},
	"full-disk":             {"kill-node"},
	player.CombinationFault: {"kill-node", "isolate-leader", "isolate-follower"},
	crashfault.SearchName:   {"kill-node", "kill-all"},
}

// Simpler returns the names of the faults that do a part of what f does to a cluster of the given size. oneNode means
// that f is known to have hit a single node, so that the loss of all nodes is no simplification.
func Simpler(f nemesis.Fault, nodes int, oneNode bool) []string {
	if f.Custom || f.Name == "kill-all" && nodes == 1 {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(simpler[f.Name], simplerScenarios(f.Scenario, f.Maintenance)),
		func(name string) bool {
			other, _ := Find(name)
			return other.Minimum > nodes || name == "kill-all" && oneNode && nodes > 1
		})
}

// simplerScenarios returns the faults that do a part of the scenario, starting with one that needs no maintenance.
func simplerScenarios(s nemesis.Scenario, operation string) []string {
	load, kill := nemesis.UnderLoad.Of(operation), nemesis.WithKill.Of(operation)
	return map[nemesis.Scenario][]string{
		nemesis.WithKill: {"kill-node", load}, nemesis.WithIdleKill: {"kill-node", load, kill}, nemesis.WithKillAll: {"kill-all", load, kill},
		nemesis.WithPause: {load}, nemesis.WithStall: {load}, nemesis.WithCrashPoint: {"kill-node", load, kill},
		nemesis.DuringCatchUp: {"kill-node", load}, nemesis.DuringElection: {"isolate-leader", load},
		nemesis.DuringRejoin: {"isolate-follower", load}, nemesis.DuringReconfig: {reconfig.ConcurrentReconfig, load},
	}[s]
}
