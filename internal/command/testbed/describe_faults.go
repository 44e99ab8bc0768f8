package testbed

import (
	"context"

	"coup/cluster"
	"coup/cluster/kubernetes"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/systems"
	"coup/systems/endpoints"
)

// FaultInfo describes a fault for `coup faults`.
type FaultInfo struct {
	Name        string                  `json:"name"`
	Groups      []string                `json:"groups"`
	Does        string                  `json:"does"`
	Details     string                  `json:"details,omitempty"`
	Steps       []string                `json:"steps,omitempty"`
	Needs       string                  `json:"needs,omitempty"`
	Proof       string                  `json:"proof,omitempty"`
	Takes       string                  `json:"takes,omitempty"`   // the meaning of its value
	Default     string                  `json:"default,omitempty"` // its value when none is given
	KeepsQuorum bool                    `json:"keeps_quorum"`
	AtEvents    bool                    `json:"at_events"` // an event can trigger it
	Systems     string                  `json:"systems"`   // the systems that support it
	In          map[string]FaultSupport `json:"in"`        // by environment
}

// FaultSupport reports whether an environment on this machine supports a fault, and if not, why.
type FaultSupport struct {
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// DescribeFaults describes each fault and checks which environments support it.
func DescribeFaults(ctx context.Context, faults []nemesis.Fault, where []Environment, nodes int,
	system systems.System) []FaultInfo {
	dryRuns, missing := map[string]cluster.Cluster{}, map[string]error{}
	for _, e := range where {
		if e.Name == kubernetes.Name { // this command names no pods, so it shows what any pods could support
			dryRuns[e.Name] = e.DryRun(ctx, nodes, systems.Attach(system, cluster.Attachment{Pods: &cluster.Pods{}}))
			continue
		}
		if e.Name == endpoints.Name { // likewise
			dryRuns[e.Name] = e.DryRun(ctx, nodes, system)
			continue
		}
		dryRuns[e.Name], missing[e.Name] = e.DryRun(ctx, nodes, system), e.Missing(ctx)
	}
	var infos []FaultInfo
	for _, f := range faults {
		info := FaultInfo{
			Name: f.Name, Groups: catalogue.GroupsOf(f), Does: f.Summary, KeepsQuorum: f.KeepsQuorum, AtEvents: f.Instant,
			In: map[string]FaultSupport{},
		}
		info.Details, info.Needs, info.Proof, info.Systems = f.Details, f.Requirements(), f.Proof, f.WorksWith()
		info.Steps = player.ExampleOf(f)
		info.Takes, info.Default = f.Value.Meaning, f.Value.Now
		for _, e := range where {
			err := missing[e.Name]
			if err == nil {
				err = f.Check(dryRuns[e.Name])
			}
			info.In[e.Name] = FaultSupport{OK: err == nil}
			if err != nil {
				info.In[e.Name] = FaultSupport{Reason: err.Error()}
			}
		}
		infos = append(infos, info)
	}
	return infos
}
