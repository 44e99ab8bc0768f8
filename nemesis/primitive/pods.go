package primitive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// PodStrategy is the strategy and the group of the faults that only Kubernetes has.
const PodStrategy = "kubernetes"

// podPatience is the time allowed for a pod to shut down and be replaced.
const podPatience = 4 * time.Minute

// toHavePods requires nodes that are pods, and whatever further checks.
func toHavePods(further func(cluster.PodBreaker) error) nemesis.Ability {
	return func(c cluster.Cluster) error {
		pods, ok := c.(cluster.PodBreaker)
		switch {
		case !ok:
			return fmt.Errorf("nodes that are pods, which the %s environment does not have: use --env kubernetes",
				c.Environment())
		case further == nil:
			return nil
		}
		return further(pods)
	}
}

// ToRestartAtOnce is for faults that act within moments of a process's start.
var ToRestartAtOnce nemesis.Ability = func(c cluster.Cluster) error {
	if _, slow := c.(cluster.Supervised); slow {
		return fmt.Errorf("control of a node from the moment that it starts, which the %s environment does not have",
			c.Environment())
	}
	return nil
}

// ofPods fills in what the faults of pods have in common.
func ofPods(f nemesis.Fault) nemesis.Fault {
	f.Strategy, f.Groups, f.OnRequest, f.RealNodes = PodStrategy, []string{PodStrategy}, true, true
	f.Needs, f.Minimum = " that are pods (`--env kubernetes`)", max(f.Minimum, 2)
	return f
}

const replacementProof = "the kubelet has sent SIGTERM to the pod's containers; after healing, the node runs in a pod " +
	"with another UID"

var deletePod = ofPods(nemesis.Fault{
	Name: "delete-pod", Summary: "delete the leader's pod, with its own grace period; its controller replaces it",
	Class: nemesis.ClassProcess, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "deleted"},
	Evidence: []nemesis.Evidence{nemesis.OfPods}, Proof: replacementProof,
	Uses: []nemesis.Ability{toHavePods(cluster.PodBreaker.Replaceable)}, Patience: podPatience,
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return replacePod(ctx, s, []string{s.Leader}, false)
	},
})

var evictPod = ofPods(nemesis.Fault{
	Name: "evict-pod", Summary: "evict one pod, as draining its machine would; its controller replaces it",
	Details: "The fault skips the pods whose eviction the cluster refuses, as for a PodDisruptionBudget.",
	Class:   nemesis.ClassProcess, Leaderless: true, Evidence: []nemesis.Evidence{nemesis.OfPods}, Proof: replacementProof,
	Uses: []nemesis.Ability{toHavePods(cluster.PodBreaker.Replaceable)}, Patience: podPatience,
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return replacePod(ctx, s, s.Preferred(nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand)), true)
	},
})

// replacePod deletes or evicts the pod of the first candidate for which that is not refused.
func replacePod(ctx context.Context, s *nemesis.Scene, candidates []string,
	evict bool) (nemesis.Installed, nemesis.Outcome) {
	pods := s.Cluster.(cluster.PodBreaker)
	var old cluster.PodState
	var err error
	for _, id := range candidates {
		if err = nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: id}); err != nil {
			continue
		}
		old, err = pods.DeletePod(ctx, id, evict)
		if _, refused := errors.AsType[*cluster.RefusedError](err); refused {
			continue
		}
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{id}}
		if old.UID == "" {
			return nil, outcome.Unless(err)
		}
		outcome.Pods = []cluster.PodState{old}
		return patiently(func(ctx context.Context, healed *nemesis.Outcome) error {
			now, err := pods.AwaitReplacement(ctx, old)
			healed.Pods = []cluster.PodState{now}
			return err
		}), outcome.Unless(err)
	}
	return nil, nemesis.Skipped(err)
}

// patiently is an Installed that may take podPatience to heal.
type patiently nemesis.UndoFunc

// Heal implements Installed.
func (undo patiently) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), podPatience)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed}
	err := undo(ctx, &outcome)
	return outcome.Unless(err)
}

const controlPlaneProof = "connections from the pod to the API server and by a second route, and to the pod from " +
	"outside, time out; after healing, they work again"

var partitionControlPlane = ofPods(nemesis.Fault{
	Name:    "partition-control-plane",
	Summary: "partition the leader from the API server, the operator and its probes, but not from the other nodes",
	Details: "The leader reaches only the other nodes and DNS, so it also loses a lock service outside the nodes. " +
		"coup's clients still reach the leader. Probes that run a command in the container are not affected.",
	Class: nemesis.ClassNetwork, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "partitioned from the control plane"},
	Evidence: []nemesis.Evidence{nemesis.OfControlPlane}, Proof: controlPlaneProof,
	Uses: []nemesis.Ability{toHavePods(nil), nemesis.ToCut}, Takes: []nemesis.Resource{nemesis.ClaimLinks},
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return blockControlPlane(ctx, s)
	},
})

var isolatePod = ofPods(nemesis.Fault{
	Name:    "isolate-pod",
	Summary: "partition the leader from the other nodes and from the control plane, but not from clients",
	Details: "This is what the leader sees when its machine loses the network. An operator promotes another node, but " +
		"cannot tell the leader to step down.",
	Class: nemesis.ClassNetwork, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"}, KeepsQuorum: true, Minimum: 3,
	Evidence: []nemesis.Evidence{nemesis.OfControlPlane, nemesis.OfLinks}, Proof: controlPlaneProof + "; " + nemesis.CutProof,
	Uses: []nemesis.Ability{toHavePods(nil), nemesis.ToCut}, Takes: []nemesis.Resource{nemesis.ClaimLinks},
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		// The control plane comes first and goes last, because another node takes part in its proof.
		block, blocked := blockControlPlane(ctx, s)
		if blocked.Result != nemesis.ResultInstalled {
			return block, blocked
		}
		partition, outcome := nemesis.CutLinks(ctx, s.Cluster, blocked.Targets, nemesis.Between(blocked.Targets, s.Others()))
		return nemesis.Compose(s.Cluster, nemesis.Cleanup{By: nemesis.Executor{Cluster: s.Cluster},
				Undo: noteMissingFailover(s)}, partition, block),
			blocked.Merge(outcome)
	},
})

// noteMissingFailover returns the first step of healing an isolated leader. An operator may take longer to react than
// the fault lasts, and a pass then says nothing about its failover.
func noteMissingFailover(s *nemesis.Scene) nemesis.UndoFunc {
	return func(ctx context.Context, healed *nemesis.Outcome) error {
		if cluster.TraitsOf(s.Cluster).Leader && len(nemesis.Without(s.View.Leaders(ctx), s.Leader)) == 0 {
			healed.Notes = []string{"At the end of an isolate-pod, no other node was the leader, so that injection may " +
				"not have tested a failover. Raise failover in the system file, or hold the fault longer with --window."}
		}
		return nil
	}
}

// blockControlPlane partitions the leader from the control plane.
func blockControlPlane(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	pods, m, node := s.Cluster.(cluster.PodBreaker), nemesis.Executor{Cluster: s.Cluster}, s.Leader
	before, err := pods.ProbeControlPlane(ctx, node)
	if err == nil && before.Inbound != cluster.Carries {
		err = fmt.Errorf("a test connection to %s is %s even without a fault", node, before.Inbound)
	} else if err == nil && before.Outbound != "" && before.Outbound != cluster.Carries {
		err = fmt.Errorf("a test connection from %s is %s even without a fault", node, before.Outbound)
	}
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	set := func(ctx context.Context, blocked bool, want cluster.Passage, outcome *nemesis.Outcome) error {
		if err := pods.BlockControlPlane(ctx, node, blocked); err != nil {
			return err
		}
		// The pod may be in the middle of being replaced.
		return m.ProveWithin(ctx, nemesis.StartTime, func(ctx context.Context) error {
			now, err := pods.ProbeControlPlane(ctx, node)
			outcome.ControlPlane = &nemesis.ControlPlaneProof{Before: before, After: now}
			return cmp.Or(err, outcome.ControlPlane.Check(want))
		})
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{node}}
	if before.API != cluster.Carries && before.Direct != cluster.Carries {
		outcome.Notes = []string{"The pods cannot reach the API server even without a fault."}
	}
	err = set(ctx, true, cluster.Silent, &outcome)
	return nemesis.Cleanup{By: m, Undo: func(ctx context.Context, healed *nemesis.Outcome) error {
		return set(ctx, false, cluster.Carries, healed)
	}}, outcome.Unless(err)
}

// maxOperatorDelay bounds the time between the kills of the leader and of the operator.
const maxOperatorDelay = 5 * time.Second

var killOperator = ofPods(nemesis.Fault{
	Name: "kill-operator", Summary: "kill the leader, and then kill the operator while it fails over",
	Details: "The operator is killed after a random delay of up to half the system's failover time and at most 5 s, or " +
		"as soon as another node leads. Its controller replaces it at once.",
	Class: nemesis.ClassProcess, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "killed"}, Halts: true,
	Evidence: []nemesis.Evidence{nemesis.OfDeath, nemesis.OfPods},
	Proof:    nemesis.KillProof + "; the operator's processes are gone; after healing, it is ready in new pods",
	Uses:     []nemesis.Ability{toHavePods(cluster.PodBreaker.OperatorKillable), nemesis.ToKill}, Patience: podPatience,
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		pods := s.Cluster.(cluster.PodBreaker)
		delay := nemesis.DrawTime(s.Rand, 0, min(cmp.Or(cluster.TraitsOf(s.Cluster).Failover, time.Second)/2,
			maxOperatorDelay))
		kill, disarm, err := pods.ArmOperatorKill(ctx)
		defer disarm()
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		leader, err := nemesis.CurrentLeader(ctx, s.View) // the preparations have taken seconds
		if err == nil {
			err = nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: leader})
		}
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		down, outcome := Killing.Hit(ctx, s.Cluster, []string{leader})
		if outcome.Result != nemesis.ResultInstalled {
			return down, outcome
		}
		awaitSuccessor(ctx, s, leader, delay)
		killed, err := kill(ctx)
		outcome.Pods = killed
		// The operator comes back first, because it may be the one that replaces the leader's pod.
		return nemesis.Compose(s.Cluster, patiently(func(ctx context.Context, healed *nemesis.Outcome) (err error) {
			healed.Pods, err = pods.AwaitOperator(ctx, killed)
			return err
		}), down), outcome.Unless(err)
	},
})

// awaitSuccessor waits for a node other than old to lead, but not for longer than limit.
func awaitSuccessor(ctx context.Context, s *nemesis.Scene, old string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for nemesis.Pause(ctx, nemesis.ProofPause) {
		if cluster.TraitsOf(s.Cluster).Leader &&
			slices.ContainsFunc(s.View.Leaders(ctx), func(id string) bool { return id != old }) {
			return
		}
	}
}

// PodFaults lists the faults that only Kubernetes has.
var PodFaults = []nemesis.Fault{deletePod, evictPod, partitionControlPlane, isolatePod, killOperator}
