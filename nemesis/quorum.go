package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
)

// A ClientWatcher is a View that can see the results of the workload.
type ClientWatcher interface {
	// Service describes the operations that were invoked after a time and have completed. ok is false if the view
	// cannot tell, or if another fault may be active.
	Service(since time.Time) (s Service, ok bool)
}

// Service summarizes the results of client operations.
type Service struct {
	Tried   bool     // an operation has completed, with any outcome
	Changed bool     // a change was acknowledged
	Nodes   []string // the nodes at which an operation succeeded
}

// A QuorumProof shows that a membership change had an effect. The cluster acknowledged a client's change while all
// nodes except Connected were isolated. Those are a majority of Voters, but not of Before.
type QuorumProof struct {
	Before    []string        `json:"before"`
	Voters    []string        `json:"voters"`
	Connected []string        `json:"connected"`
	Probes    []cluster.Probe `json:"probes,omitempty"` // empty if no other node was running
}

// ErrNotObservable means that the effect of a membership change could not be tested. It says nothing about the system.
var ErrNotObservable = errors.New("its effect on the quorum could not be observed")

// UnobservedNote returns the note for the scope of a verdict, given an error that wraps ErrNotObservable.
func UnobservedNote(err error) string {
	return fmt.Sprintf("A membership change was verified only by the member list that the system reported: %v.", err)
}

func notObservable(why string) error { return fmt.Errorf("%w, because %s", ErrNotObservable, why) }

// serviceTime is how long a new configuration may take to serve, in addition to two failovers.
const serviceTime = 15 * time.Second

// decisiveQuorum returns a smallest majority of voters that is not a majority of before, or nil if there is none. There
// is none after most changes of a single member, which is what makes those safe. It includes the leader if it can, so
// that no election is needed.
func decisiveQuorum(before, voters []string, leader string) []string {
	kept := Without(voters, Without(voters, before...)...)
	if i := slices.Index(kept, leader); i > 0 {
		kept[0], kept[i] = kept[i], kept[0]
	}
	quorum := append(Without(voters, before...), kept...)[:len(voters)/2+1]
	if old := len(quorum) - len(Without(quorum, before...)); 2*old > len(before) {
		return nil
	}
	return slices.Sorted(slices.Values(quorum))
}

// CanProveQuorum returns an error that wraps ErrNotObservable if ProveQuorum cannot test a change of the voters.
func (s *Scene) CanProveQuorum(before, voters []string) error {
	_, watched := s.service(time.Now())
	admin := MembershipAPI(s.Cluster).Administer(nil)
	defer admin.Close()
	switch r, hasFeatures := admin.(cluster.Reconfigurer); {
	case hasFeatures && r.Features().JoinsOnStart:
		return notObservable("the system decides by itself which members hold its data")
	case !watched || ToCut(s.Cluster) != nil:
		return notObservable("coup could not isolate nodes without disturbing other faults")
	case decisiveQuorum(before, voters, "") == nil:
		return notObservable("every majority of the new voters was also a majority of the old ones")
	}
	return nil
}

// ProveQuorum verifies by its effect that the voters have changed: the cluster must serve with only a majority of the
// new voters connected. That fails if an added node has no vote, or if a removed one still has its vote. The partition
// is active in held until it has been healed, which the caller must repeat if held is not empty afterward.
func (s *Scene) ProveQuorum(ctx context.Context, before, voters []string, held *Successive) (*QuorumProof, error) {
	if err := s.CanProveQuorum(before, voters); err != nil {
		return nil, err
	}
	leader, _ := CurrentLeader(ctx, s.View)
	nodes := IDs(s.Cluster)
	proof := &QuorumProof{Before: before, Voters: voters, Connected: decisiveQuorum(before, voters, leader)}
	var err error
	cutAt := time.Now()
	if apart := Without(nodes, proof.Connected...); len(apart) > 0 {
		links := isolated(nodes, apart)
		p := &Partition{Executor: Executor{s.Cluster}, Network: s.Cluster.(cluster.Partitioner), Nodes: nodes,
			Targets: apart, Links: links, Left: links}
		held.Now = p
		// Operations count from the cut on. By the end of the probes, all clients may be blocked at isolated nodes.
		if err, cutAt = p.Network.Cut(ctx, links), time.Now(); err == nil {
			proof.Probes, err = p.Become(ctx, links)
		}
	}
	if err == nil {
		err = s.awaitService(ctx, cutAt, func(now Service) error {
			if now.Changed {
				return nil
			}
			return fmt.Errorf("the membership change had no effect on the quorum: the system lists the voters %s, but "+
				"acknowledged no change while only %s were connected", strings.Join(voters, " "),
				strings.Join(proof.Connected, " "))
		})
	}
	if unhealed := held.End(ctx); unhealed != nil {
		return nil, unhealed
	}
	if err != nil {
		return nil, err
	}
	return proof, nil
}

// proveServing verifies that new members serve clients. That is observable only if followers serve at all.
func (s *Scene) proveServing(ctx context.Context, added []string) error {
	begun := time.Now()
	return s.awaitService(ctx, begun, func(now Service) error {
		switch idle := Without(added, now.Nodes...); {
		case len(idle) == 0:
			return nil
		case len(now.Nodes) > 1 || time.Since(begun) < ProofTime:
			return fmt.Errorf("the membership change had no effect: the system lists %s as a voter, but it served no "+
				"client while the other nodes did", idle[0])
		}
		return notObservable("only one node serves clients")
	})
}

// awaitService waits until check accepts the operations since a time, or finds that they cannot show anything.
func (s *Scene) awaitService(ctx context.Context, since time.Time, check func(Service) error) error {
	deadline := time.Now().Add(serviceTime + 2*cluster.TraitsOf(s.Cluster).Failover)
	for {
		now, watched := s.service(since)
		err := check(now)
		switch recent, _ := s.service(deadline.Add(-serviceTime / 2)); {
		case !watched:
			return notObservable("other faults may have been active")
		case err == nil || errors.Is(err, ErrNotObservable):
			return err
		case time.Now().After(deadline) && !recent.Tried:
			return notObservable("the clients had stopped")
		case time.Now().After(deadline):
			return err
		case !Pause(ctx, ProofPause/5):
			return notObservable("the fault ran out of time")
		}
	}
}

func (s *Scene) service(since time.Time) (Service, bool) {
	if w, can := s.View.(ClientWatcher); can {
		return w.Service(since)
	}
	return Service{}, false
}
