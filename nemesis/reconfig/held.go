package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
)

// A Held makes the driver change the members, and holds the changes until it is healed. Unlike the single requests of
// a [Driver], they may overlap other faults, and may remove all voters but one. More changes may follow a healing.
type Held struct {
	r                       *reconfiguration
	added, removed, demoted []string
}

// MemberList keeps two faults from changing the members at once, since the requests of each are checked by themselves.
var MemberList = nemesis.Resource{Kind: nemesis.TheMembership}

// ErrRefused means that the cluster has kept its members, and that no request can still take effect.
var ErrRefused = errors.New("the change had no effect")

// changeTime is how long a fault may take to change the members.
const changeTime = 30 * time.Second

// Hold returns an error unless all nodes are voters. It changes nothing yet.
func Hold(ctx context.Context, s *nemesis.Scene) (*Held, error) {
	if API(s.Cluster) == nil {
		return nil, fmt.Errorf("it needs %w", ErrNoMembershipAPI)
	}
	r := newReconfiguration(s).assumeOriginal(besideFaults)
	r.leaderLists = !r.features.LinearizableList && r.onlyLeaderLists(ctx, s)
	err := r.ProveWithin(ctx, nemesis.ProofTime+listTimeout, func(ctx context.Context) error {
		listing, err := r.listAnyMajority(ctx)
		if err == nil && !listing.Listed.Equal(r.config) {
			err = fmt.Errorf("%s lists %s, but %w %v", listing.Node, listing.Listed, errOtherVoters, r.original)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return &Held{r: r}, nil
}

// Targets returns the nodes that were started, removed or demoted.
func (h *Held) Targets() []string { return slices.Concat(h.added, h.removed, h.demoted) }

// StartSpares starts new nodes that are no members yet. It returns their IDs even after an error.
func (h *Held) StartSpares(ctx context.Context, count int) ([]string, error) {
	spares, err := h.r.prepareSpares(ctx, count)
	h.added = append(h.added, spares...)
	return spares, err
}

// StartReadOnly starts a new node that becomes a read-only peer when it is added as a learner. The cluster must be a
// [cluster.ReadOnlyStarter].
func (h *Held) StartReadOnly(ctx context.Context) (string, error) {
	r := h.r
	peer, err := r.Cluster.(cluster.ReadOnlyStarter).AddReadOnly(ctx)
	if err != nil {
		return "", err
	}
	r.readOnly = append(r.readOnly, peer.ID)
	r.include(peer.ID)
	h.added = append(h.added, peer.ID)
	return peer.ID, r.awaitJoinable(ctx, []cluster.Node{peer})
}

// Replace adds spare nodes as voters and removes other voters, in one request if the system allows that. Either list
// may be empty. Like the other changes, it returns the members that a majority then lists, and its error may wrap
// [ErrRefused].
func (h *Held) Replace(ctx context.Context, add, remove []string) (*cluster.Members, error) {
	return h.apply(ctx, func(ctx context.Context) error { return h.replace(ctx, add, remove, nil) })
}

// Expel removes voters. The caller has killed those in dead, which keep their disks.
func (h *Held) Expel(ctx context.Context, nodes, dead []string) (*cluster.Members, error) {
	return h.apply(ctx, func(ctx context.Context) error { return h.replace(ctx, nil, nodes, dead) })
}

func (h *Held) replace(ctx context.Context, add, remove, dead []string) error {
	r := h.r
	h.removed = append(nemesis.Without(h.removed, remove...), remove...)
	r.spared = h.removed
	r.include(remove...)
	r.movable = nemesis.Without(r.movable, dead...)
	r.replaceAtOnce(ctx, add, remove)
	kept := nemesis.Without(r.config.Voters, slices.Concat(add, remove)...)
	return r.reach(ctx, append(kept, add...))
}

// MakeLearners adds spare nodes without a vote, and demotes voters.
func (h *Held) MakeLearners(ctx context.Context, nodes []string) (*cluster.Members, error) {
	return h.apply(ctx, func(ctx context.Context) error {
		for _, node := range nodes {
			step := roles.Step{Op: membership.AddLearner, Node: node}
			if h.r.config.Contains(node) {
				step.Op = membership.Demote
				h.demoted = append(h.demoted, node)
			}
			h.r.include(node)
			if err := h.r.request(ctx, change{step.Op, node}, step.ShownBy); err != nil {
				return err
			}
		}
		return nil
	})
}

// apply calls do, which changes the members, and returns the evidence.
func (h *Held) apply(ctx context.Context, do func(context.Context) error) (*cluster.Members, error) {
	r := h.r
	nemesis.Pause(ctx, StragglerWait(r.scene))
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	err := do(ctx)
	if err == nil {
		return h.evidence(ctx)
	}
	if r.pendingUntil.IsZero() && r.violation == nil {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return &cluster.Members{Voters: r.config.Voters}, err
}

// evidence returns the members of the latest listing. A [Confirmer] must show that a majority has committed them.
func (h *Held) evidence(ctx context.Context) (*cluster.Members, error) {
	r := h.r
	listed := &cluster.Members{Voters: r.config.Voters, Learners: r.config.Learners}
	confirmer, confirms := r.software.(Confirmer)
	if !confirms {
		return listed, nil
	}
	committed, err := confirmer.ConfirmMembers(ctx, r.Cluster)
	if err != nil {
		return listed, err
	}
	if !SameNodes(committed.Voters, listed.Voters) {
		return committed, fmt.Errorf("the cluster listed the voters %v, but a majority has %v", listed.Voters,
			committed.Voters)
	}
	return committed, nil
}

// A Request is what an admin client sends to a node at once. Several changes may only add and remove voters, and need
// [cluster.MembershipFeatures.Replaces].
type Request struct {
	Client  int // from 1
	Node    string
	Alone   bool                     // the client must not follow a redirect to another node
	Changes map[string]membership.Op // by member
}

// Send sends a request once, and does not wait for its effect. It may be called concurrently, but only with itself.
func (h *Held) Send(ctx context.Context, q Request) membership.Result {
	r := h.r
	members := slices.Sorted(maps.Keys(q.Changes))
	var changes []change
	for _, member := range members {
		changes = append(changes, change{q.Changes[member], member})
	}
	r.mu.Lock()
	r.include(members...)
	r.mu.Unlock()
	return ResultOf(r.sendBy(ctx, route{q.Node, q.Alone}, q.Client, changes))
}

// Settle waits until no change is in progress, and checks the members against the requests so far.
func (h *Held) Settle(ctx context.Context) error { return cmp.Or(h.r.settle(ctx), h.Violation()) }

// Keep makes Heal end with the given voters, and no longer with the original ones. It then stops the other nodes with
// SIGTERM, and leaves their disks.
func (h *Held) Keep(voters []string) {
	h.r.include(h.removed...)
	h.r.original = voters
	h.r.graceful = true
	h.removed = nil
}

// History returns the requests so far.
func (h *Held) History() *membership.History { return h.r.outcome("").Membership }

// Violation returns the violation that the requests so far have shown, or nil.
func (h *Held) Violation() error { return h.r.Violation() }

// Heal implements Installed. It verifies that a majority lists the original members, that the removed and demoted nodes
// are running, and that no additional node is running. Its outcome has all requests so far.
func (h *Held) Heal(ctx context.Context) nemesis.Outcome {
	r := h.r
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	r.include(h.removed...)
	r.spared = nil
	r.restoring = false
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: h.Targets()}
	err := r.untilStalled(ctx, h.restoreStep)
	if err == nil {
		outcome.Members, err = h.evidence(ctx)
	}
	if err == nil {
		outcome.Processes, err = r.InState(ctx, slices.Concat(h.removed, h.demoted), "running")
	}
	// The history is only in the last outcome. In that of an injection, it would mean that the members keep changing,
	// which excuses more.
	outcome.DroppedChanges = slices.Clone(r.dropped)
	if history := h.History(); history.Stats().Listings > 0 || err != nil {
		outcome.Membership = history // otherwise nothing could be checked
	}
	return outcome.Unless(err)
}

// restoreStep first restarts the removed nodes that keep their data, because a system may add only a node that runs.
// The first of an attempt asks for all changes at once.
func (h *Held) restoreStep(ctx context.Context) error {
	r := h.r
	for _, id := range h.removed {
		if _, present := r.runningNode(id); present && !(r.stopsWhenRemoved() && r.removeSent[id]) {
			if err := r.revive(ctx, id); err != nil {
				return err
			}
		}
	}
	if r.settled && !r.restoring && !r.mayStillChange() && len(r.offline)+len(r.unready) == 0 {
		r.restoring = true
		r.replaceAtOnce(ctx, r.original, nemesis.Without(r.config.Voters, r.original...))
	}
	return r.restoreStep(ctx)
}
