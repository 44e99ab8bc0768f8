package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

// PodStrategy is the strategy and the group of the faults that only Kubernetes has.
const PodStrategy = "kubernetes"

// podPatience is the time allowed for a pod to shut down and be replaced.
const podPatience = 4 * time.Minute

// toHavePods requires nodes that are pods, and whatever further checks.
func toHavePods(further func(cluster.PodBreaker) error) Ability {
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

// toRestartAtOnce is for faults that act within moments of a process's start.
var toRestartAtOnce Ability = func(c cluster.Cluster) error {
	if _, slow := c.(cluster.Supervised); slow {
		return fmt.Errorf("control of a node from the moment that it starts, which the %s environment does not have",
			c.Environment())
	}
	return nil
}

// ofPods fills in what the faults of pods have in common.
func ofPods(f Fault) Fault {
	f.Strategy, f.Groups, f.OnRequest, f.RealNodes = PodStrategy, []string{PodStrategy}, true, true
	f.Needs, f.Minimum = " that are pods (`--env kubernetes`)", max(f.Minimum, 2)
	return f
}

// foreignTo reports whether the fault is one of pods, and c has none. A group omits such a fault without a mention.
func (f Fault) foreignTo(c cluster.Cluster) bool {
	_, pods := c.(cluster.PodBreaker)
	return !pods && !f.custom && f.Strategy == PodStrategy
}

const replacementProof = "the kubelet has sent SIGTERM to the pod's containers; after healing, the node runs in a pod " +
	"with another UID"

var deletePod = ofPods(Fault{
	Name: "delete-pod", Summary: "delete the leader's pod, with its own grace period; its controller replaces it",
	Class: ClassProcess, Role: Role{RoleLeader, "deleted"}, Evidence: []Evidence{OfPods}, Proof: replacementProof,
	Uses: []Ability{toHavePods(cluster.PodBreaker.Replaceable)}, Patience: podPatience,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		return replacePod(ctx, s, []string{s.Leader}, false)
	},
})

var evictPod = ofPods(Fault{
	Name: "evict-pod", Summary: "evict one pod, as draining its machine would; its controller replaces it",
	Details: "The fault skips the pods whose eviction the cluster refuses, as for a PodDisruptionBudget.",
	Class:   ClassProcess, Leaderless: true, Evidence: []Evidence{OfPods}, Proof: replacementProof,
	Uses: []Ability{toHavePods(cluster.PodBreaker.Replaceable)}, Patience: podPatience,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		return replacePod(ctx, s, s.preferred(Shuffled(IDs(s.Cluster), s.Rand)), true)
	},
})

// replacePod deletes or evicts the pod of the first candidate for which that is not refused.
func replacePod(ctx context.Context, s *Scene, candidates []string, evict bool) (Installed, Outcome) {
	pods := s.Cluster.(cluster.PodBreaker)
	var old cluster.PodState
	var err error
	for _, id := range candidates {
		if err = Claim(s.View, Resource{TheProcess, id}); err != nil {
			continue
		}
		old, err = pods.DeletePod(ctx, id, evict)
		if _, refused := errors.AsType[*cluster.RefusedError](err); refused {
			continue
		}
		outcome := Outcome{Result: ResultInstalled, Targets: []string{id}}
		if old.UID == "" {
			return nil, outcome.Unless(err)
		}
		outcome.Pods = []cluster.PodState{old}
		return patiently(func(ctx context.Context, healed *Outcome) error {
			now, err := pods.AwaitReplacement(ctx, old)
			healed.Pods = []cluster.PodState{now}
			return err
		}), outcome.Unless(err)
	}
	return nil, Skipped(err)
}

// patiently is an Installed that may take podPatience to heal.
type patiently UndoFunc

// Heal implements Installed.
func (undo patiently) Heal(ctx context.Context) Outcome {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), podPatience)
	defer cancel()
	outcome := Outcome{Result: ResultHealed}
	err := undo(ctx, &outcome)
	return outcome.Unless(err)
}

const controlPlaneProof = "connections from the pod to the API server and by a second route, and to the pod from " +
	"outside, time out; after healing, they work again"

var partitionControlPlane = ofPods(Fault{
	Name:    "partition-control-plane",
	Summary: "partition the leader from the API server, the operator and its probes, but not from the other nodes",
	Details: "The leader reaches only the other nodes and DNS, so it also loses a lock service outside the nodes. " +
		"coup's clients still reach the leader. Probes that run a command in the container are not affected.",
	Class: ClassNetwork, Role: Role{RoleLeader, "partitioned from the control plane"},
	Evidence: []Evidence{OfControlPlane}, Proof: controlPlaneProof,
	Uses: []Ability{toHavePods(nil), ToCut}, Takes: []Resource{ClaimLinks},
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) { return blockControlPlane(ctx, s) },
})

var isolatePod = ofPods(Fault{
	Name:    "isolate-pod",
	Summary: "partition the leader from the other nodes and from the control plane, but not from clients",
	Details: "This is what the leader sees when its machine loses the network. An operator promotes another node, but " +
		"cannot tell the leader to step down.",
	Class: ClassNetwork, Role: Role{RoleLeader, "isolated"}, KeepsQuorum: true, Minimum: 3,
	Evidence: []Evidence{OfControlPlane, OfLinks}, Proof: controlPlaneProof + "; " + cutProof,
	Uses: []Ability{toHavePods(nil), ToCut}, Takes: []Resource{ClaimLinks},
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		// The control plane comes first and goes last, because another node takes part in its proof.
		block, blocked := blockControlPlane(ctx, s)
		if blocked.Result != ResultInstalled {
			return block, blocked
		}
		partition, outcome := CutLinks(ctx, s.Cluster, blocked.Targets, Between(blocked.Targets, s.others()))
		return Compose(s.Cluster, Cleanup{Executor{s.Cluster}, noteMissingFailover(s)}, partition, block),
			blocked.and(outcome)
	},
})

// noteMissingFailover returns the first step of healing an isolated leader. An operator may take longer to react than
// the fault lasts, and a pass then says nothing about its failover.
func noteMissingFailover(s *Scene) UndoFunc {
	return func(ctx context.Context, healed *Outcome) error {
		if cluster.TraitsOf(s.Cluster).Leader && len(Without(s.View.Leaders(ctx), s.Leader)) == 0 {
			healed.Notes = []string{"At the end of an isolate-pod, no other node was the leader, so that injection may " +
				"not have tested a failover. Raise failover in the system file, or hold the fault longer with --window."}
		}
		return nil
	}
}

// ControlPlaneProof holds the probes of a partition from the control plane.
type ControlPlaneProof struct {
	Before cluster.ControlPlaneProbe `json:"before"` // before the injection
	After  cluster.ControlPlaneProbe `json:"after"`  // after the injection, or after healing
}

// Check returns an error unless each route that worked before now behaves as wanted. A network policy may block the
// others anyway.
func (p ControlPlaneProof) Check(want cluster.Passage) error {
	for _, route := range []struct {
		name          string
		before, after cluster.Passage
	}{
		{"to the pod", p.Before.Inbound, p.After.Inbound},
		{"to the API server", p.Before.API, p.After.API},
		{"to the API server's own address", p.Before.Direct, p.After.Direct},
		{"from the pod by a second route", p.Before.Outbound, p.After.Outbound},
	} {
		if route.before == cluster.Carries && route.after != want {
			return fmt.Errorf("the result of a connection %s should be %q, but is %q", route.name, want, route.after)
		}
	}
	return nil
}

// blockControlPlane partitions the leader from the control plane.
func blockControlPlane(ctx context.Context, s *Scene) (Installed, Outcome) {
	pods, m, node := s.Cluster.(cluster.PodBreaker), Executor{s.Cluster}, s.Leader
	before, err := pods.ProbeControlPlane(ctx, node)
	if err == nil && before.Inbound != cluster.Carries {
		err = fmt.Errorf("a test connection to %s is %s even without a fault", node, before.Inbound)
	} else if err == nil && before.Outbound != "" && before.Outbound != cluster.Carries {
		err = fmt.Errorf("a test connection from %s is %s even without a fault", node, before.Outbound)
	}
	if err != nil {
		return nil, Skipped(err)
	}
	set := func(ctx context.Context, blocked bool, want cluster.Passage, outcome *Outcome) error {
		if err := pods.BlockControlPlane(ctx, node, blocked); err != nil {
			return err
		}
		// The pod may be in the middle of being replaced.
		return m.ProveWithin(ctx, startTime, func(ctx context.Context) error {
			now, err := pods.ProbeControlPlane(ctx, node)
			outcome.ControlPlane = &ControlPlaneProof{before, now}
			return cmp.Or(err, outcome.ControlPlane.Check(want))
		})
	}
	outcome := Outcome{Result: ResultInstalled, Targets: []string{node}}
	if before.API != cluster.Carries && before.Direct != cluster.Carries {
		outcome.Notes = []string{"The pods cannot reach the API server even without a fault."}
	}
	err = set(ctx, true, cluster.Silent, &outcome)
	return Cleanup{m, func(ctx context.Context, healed *Outcome) error {
		return set(ctx, false, cluster.Carries, healed)
	}}, outcome.Unless(err)
}

// maxOperatorDelay bounds the time between the kills of the leader and of the operator.
const maxOperatorDelay = 5 * time.Second

var killOperator = ofPods(Fault{
	Name: "kill-operator", Summary: "kill the leader, and then kill the operator while it fails over",
	Details: "The operator is killed after a random delay of up to half the system's failover time and at most 5 s, or " +
		"as soon as another node leads. Its controller replaces it at once.",
	Class: ClassProcess, Role: Role{RoleLeader, "killed"}, Halts: true, Evidence: []Evidence{OfDeath, OfPods},
	Proof: killProof + "; the operator's processes are gone; after healing, it is ready in new pods",
	Uses:  []Ability{toHavePods(cluster.PodBreaker.OperatorKillable), ToKill}, Patience: podPatience,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		pods := s.Cluster.(cluster.PodBreaker)
		delay := DrawTime(s.Rand, 0, min(cmp.Or(cluster.TraitsOf(s.Cluster).Failover, time.Second)/2, maxOperatorDelay))
		kill, disarm, err := pods.ArmOperatorKill(ctx)
		defer disarm()
		if err != nil {
			return nil, Skipped(err)
		}
		leader, err := currentLeader(ctx, s.View) // the preparations have taken seconds
		if err == nil {
			err = Claim(s.View, Resource{TheProcess, leader})
		}
		if err != nil {
			return nil, Skipped(err)
		}
		down, outcome := Killing.Hit(ctx, s.Cluster, []string{leader})
		if outcome.Result != ResultInstalled {
			return down, outcome
		}
		awaitSuccessor(ctx, s, leader, delay)
		killed, err := kill(ctx)
		outcome.Pods = killed
		// The operator comes back first, because it may be the one that replaces the leader's pod.
		return Compose(s.Cluster, patiently(func(ctx context.Context, healed *Outcome) (err error) {
			healed.Pods, err = pods.AwaitOperator(ctx, killed)
			return err
		}), down), outcome.Unless(err)
	},
})

// awaitSuccessor waits for a node other than old to lead, but not for longer than limit.
func awaitSuccessor(ctx context.Context, s *Scene, old string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for Pause(ctx, ProofPause) {
		if cluster.TraitsOf(s.Cluster).Leader &&
			slices.ContainsFunc(s.View.Leaders(ctx), func(id string) bool { return id != old }) {
			return
		}
	}
}

// A Lapse is a period in which a fault may not have been active, because a supervisor restarted a node. The fault
// counts as proven only until its first lapse.
type Lapse struct {
	Node  string        `json:"node"`
	From  time.Duration `json:"from"`            // relative to the start of the run
	Until time.Duration `json:"until,omitempty"` // 0 if it outlasted the fault
	Why   string        `json:"why"`
}
