package systems

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/nemesis/witness"
)

// Membership is the API through which coup adds and removes the members of a [Server].
//
// Each function sends one request to the node "at" and must not retry it, except to follow a redirect to the leader. A
// change returns nil only once all of it is committed, unless Defers is set. Wrap an error in [Failed] only if the
// change certainly has no effect, now or later. Any other error means that the outcome is unknown.
//
// Server.Arguments is called with Launch.Begins set to [cluster.Join] for a node that starts with an empty disk in
// order to join. Launch.Peers then lists the other nodes.
type Membership struct {
	// List returns the members as the node reports them. Name each by its node ID ("n1") or by its address, with or
	// without a port. Required.
	List func(ctx context.Context, at cluster.Node) (voters, learners []string, err error)
	// Add makes a node a voter. If the node already is a member, Add may succeed or fail. Leave it nil if a
	// new node adds itself when it starts; RemovedLog is then required.
	Add func(ctx context.Context, at, member cluster.Node) error
	// Remove removes a voter or learner. If the node is not a member, Remove may succeed or fail. Required.
	Remove func(ctx context.Context, at, member cluster.Node) error
	// AddLearner adds a member that does not vote, and Promote makes it a voter. Set both or neither.
	AddLearner, Promote func(ctx context.Context, at, member cluster.Node) error
	// Demote makes a voter a learner. It is optional, and requires AddLearner and Promote.
	Demote func(ctx context.Context, at, member cluster.Node) error
	// Transfer asks the leader to hand over to a voter. It is optional, and may return before that voter leads.
	Transfer func(ctx context.Context, at, member cluster.Node) error
	// Move tells the cluster that a voter, which is down, will return at member.Address. It is optional, and may be
	// repeated.
	Move func(ctx context.Context, at, member cluster.Node) error
	// Replace adds and removes several voters in one request, as joint consensus allows. Either list may be empty. Leave
	// it nil if the system changes one member at a time.
	Replace func(ctx context.Context, at cluster.Node, add, remove []cluster.Node) error

	// LinearizableList declares that List is a linearizable read, so that coup checks every listing. Otherwise coup
	// accepts stale listings, and checks only the listing on which all members agree once the cluster is healthy.
	LinearizableList bool
	// Defers declares that Add and Replace may return while a new node is still a learner that the system will promote.
	// The voters that Replace removes stay until then, and may stay for good if a new node is removed or promoted by
	// another request first. List must fail while such a promotion is pending.
	Defers bool
	// AddBeforeStart declares that a node must be added before it starts for the first time, as in etcd. By default a
	// node is started first, and waits to be added. It requires RemovedLog.
	AddBeforeStart bool
	// RemovedLog is text that a node logs when it exits, or stops for good, because it was removed. Such a node rejoins
	// with an empty disk. Leave it empty if a removed node keeps running and can be added again with its data.
	RemovedLog string
}

// validate returns an error if a required function is missing. A nil Membership is valid.
func (m *Membership) validate() error {
	switch {
	case m == nil:
		return nil
	case m.List == nil || m.Remove == nil:
		return errors.New("Server.Membership needs the functions List and Remove")
	case m.Add == nil && (m.RemovedLog == "" || m.AddBeforeStart || m.AddLearner != nil):
		return errors.New("Server.Membership needs the function Add, unless nodes add themselves: " +
			"then set RemovedLog, and neither AddBeforeStart nor AddLearner")
	case m.AddBeforeStart && m.RemovedLog == "":
		return errors.New("Server.Membership needs RemovedLog together with AddBeforeStart")
	case (m.AddLearner == nil) != (m.Promote == nil):
		return errors.New("Server.Membership needs both AddLearner and Promote, or neither")
	case m.Demote != nil && m.Promote == nil:
		return errors.New("Server.Membership needs AddLearner and Promote together with Demote")
	}
	return nil
}

// Administer returns an administrator that sends requests to the given nodes. Its errors name the operation and the
// node.
func (m *Membership) Administer(nodes []cluster.Node) cluster.Reconfigurer {
	return administrator{m, nodes}
}

var _ cluster.Administered = (*Server)(nil)

// MissingMembershipRequests returns the optional functions that s.Membership lacks.
func (s *Server) MissingMembershipRequests() (names []string) {
	m := s.Membership
	if m == nil {
		return nil
	}
	for name, missing := range map[string]bool{"AddLearner": m.AddLearner == nil, "Promote": m.Promote == nil,
		"Demote": m.Demote == nil, "Transfer": m.Transfer == nil, "Move": m.Move == nil, "Replace": m.Replace == nil} {
		if missing {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// AddedFirst implements cluster.Administered.
func (s *Server) AddedFirst() bool { return s.Membership != nil && s.Membership.AddBeforeStart }

// Farewell implements cluster.Administered.
func (s *Server) Farewell() string {
	if s.Membership == nil {
		return ""
	}
	return s.Membership.RemovedLog
}

// Administer implements cluster.Administered.
func (s *Server) Administer(nodes []cluster.Node) cluster.Administrator {
	if m := s.Membership; m != nil {
		return m.Administer(nodes)
	}
	return nil
}

type administrator struct {
	api   *Membership
	nodes []cluster.Node
}

// Close implements cluster.Administrator.
func (administrator) Close() {}

// Features implements cluster.Reconfigurer.
func (a administrator) Features() cluster.MembershipFeatures {
	return cluster.MembershipFeatures{Learners: a.api.AddLearner != nil, LinearizableList: a.api.LinearizableList,
		JoinsOnStart: a.api.Add == nil, Replaces: a.api.Replace != nil, Defers: a.api.Defers,
		Demotes: a.api.Demote != nil, Transfers: a.api.Transfer != nil, Moves: a.api.Move != nil}
}

// send sends one request to a node. The error names both, and is a *cluster.RefusedError if the request had no effect.
func send[T any](ctx context.Context, nodes []cluster.Node, node, operation string,
	request func(at cluster.Node) (T, error)) (result T, err error) {
	at, err := Find(nodes, node)
	if err == nil {
		result, err = guarded(ctx, at, func() (T, error) { return request(at) })
	}
	if err == nil {
		return result, nil
	}
	if errors.As(err, new(impossible)) {
		witness.Report(ctx, fmt.Sprintf("%s gave an impossible response to %s: %v", node, operation, err))
	}
	if met := (*url.Error)(nil); errors.As(err, &met) && !Harmless(err) {
		err = errors.New(Reason(err))
	}
	if err = cluster.NameRequest(operation, node, err); Harmless(err) {
		err = &cluster.RefusedError{Err: err}
	}
	return result, err
}

// List implements cluster.Reconfigurer.
func (a administrator) List(ctx context.Context, node string) (cluster.Members, error) {
	return send(ctx, a.nodes, node, "list members", func(at cluster.Node) (m cluster.Members, err error) {
		voters, learners, err := a.api.List(ctx, at)
		if err != nil {
			return m, err
		}
		if len(voters) == 0 {
			return m, fmt.Errorf("the response has no voters: %w", witness.ErrNoMembership)
		}
		ids, err := a.resolve(slices.Concat(voters, learners))
		if err != nil {
			return m, err
		}
		for i, id := range ids {
			role := &m.Voters
			if i >= len(voters) {
				role = &m.Learners
			}
			// Unless it is linearizable, a listing may come from two queries, between which a learner was promoted.
			certain := a.api.LinearizableList || slices.Contains(*role, id)
			if !slices.Contains(ids[:i], id) {
				*role = append(*role, id)
			} else if !certain || !witness.Report(ctx, fmt.Sprintf("%s listed the member %s twice", node, id)) {
				return cluster.Members{}, fmt.Errorf("the response contains %s twice", id)
			}
		}
		slices.Sort(m.Voters)
		slices.Sort(m.Learners)
		return m, nil
	})
}

// resolve converts the names in a listing to node IDs.
func (a administrator) resolve(names []string) (ids []string, err error) {
	for _, name := range names {
		host, _, err := net.SplitHostPort(name)
		if err != nil {
			host = name
		}
		i := slices.IndexFunc(a.nodes, func(n cluster.Node) bool { return n.ID == name || n.Address == host })
		if i < 0 {
			err = fmt.Errorf("the response contains %.80q, which is neither the ID nor the address of a node", name)
			if name != "" { // some systems learn a member's name only when it starts
				err = fmt.Errorf("%w: %w", err, witness.ErrNoMembership)
			}
			return nil, err
		}
		ids = append(ids, a.nodes[i].ID)
	}
	return ids, nil
}

// Members implements cluster.Administrator. Without a linearizable listing, agreed means that a majority of the listed
// voters report the same voters. Many systems list members only at the leader, so if no other node lists any, those
// that run and reject the request count too.
func (a administrator) Members(ctx context.Context, node string, agreed bool) ([]string, error) {
	listed, err := a.List(ctx, node)
	if err != nil || !agreed || a.api.LinearizableList {
		return listed.Voters, err
	}
	var group sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	const promptly = time.Second // a paused node accepts connections too
	count, rejected, differs, begun := 0, 0, false, time.Now()
	for _, voter := range listed.Voters {
		group.Go(func() {
			other, err := a.List(ctx, voter)
			rejects := err != nil && time.Since(begun) < promptly && a.runs(ctx, voter)
			mu.Lock()
			defer mu.Unlock()
			if rejects {
				rejected++
			} else if err == nil && !slices.Equal(other.Voters, listed.Voters) {
				differs = true
			}
			if err != nil || !slices.Equal(other.Voters, listed.Voters) {
				return
			}
			if count++; 2*count > len(listed.Voters) {
				cancel() // do not wait for a paused node
			}
		})
	}
	group.Wait()
	if count == 1 && !differs && slices.Contains(listed.Voters, node) {
		count += rejected
	}
	if 2*count <= len(listed.Voters) {
		return nil, fmt.Errorf("list members at %s: only %d of the voters %v report the same voters", node, count,
			listed.Voters)
	}
	return listed.Voters, nil
}

// runs reports whether a node accepts connections.
func (a administrator) runs(ctx context.Context, id string) bool {
	node, err := Find(a.nodes, id)
	return err == nil && ObservePort(ctx, node).Error == ""
}

func (a administrator) change(ctx context.Context, node, operation string, member cluster.Node,
	do func(ctx context.Context, at, member cluster.Node) error) error {
	_, err := send(ctx, a.nodes, node, operation+" "+member.ID, func(at cluster.Node) (none struct{}, err error) {
		if do == nil {
			return none, Failed(errors.ErrUnsupported)
		}
		return none, do(ctx, at, member)
	})
	return err
}

func (a administrator) changeExisting(ctx context.Context, node, operation, id string,
	do func(ctx context.Context, at, member cluster.Node) error) error {
	member, err := Find(a.nodes, id)
	if err != nil {
		return &cluster.RefusedError{Err: cluster.NameRequest(operation+" "+id, node, err)}
	}
	return a.change(ctx, node, operation, member, do)
}

// Add implements cluster.Administrator.
func (a administrator) Add(ctx context.Context, node string, newcomer cluster.Node) error {
	if a.api.Add == nil {
		return &cluster.RefusedError{Err: fmt.Errorf("%s has not joined yet", newcomer.ID)}
	}
	return a.change(ctx, node, "add", newcomer, a.api.Add)
}

// AddLearner implements cluster.Reconfigurer.
func (a administrator) AddLearner(ctx context.Context, node string, newcomer cluster.Node) error {
	return a.change(ctx, node, "add-learner", newcomer, a.api.AddLearner)
}

// Promote implements cluster.Reconfigurer.
func (a administrator) Promote(ctx context.Context, node, member string) error {
	return a.changeExisting(ctx, node, "promote", member, a.api.Promote)
}

// Demote implements cluster.Demoter.
func (a administrator) Demote(ctx context.Context, node, member string) error {
	return a.changeExisting(ctx, node, "demote", member, a.api.Demote)
}

// Transfer implements cluster.Transferrer.
func (a administrator) Transfer(ctx context.Context, node, member string) error {
	return a.changeExisting(ctx, node, "transfer to", member, a.api.Transfer)
}

// Readdress implements cluster.Readdresser.
func (a administrator) Readdress(ctx context.Context, node string, member cluster.Node) error {
	return a.change(ctx, node, "move", member, a.api.Move)
}

// Remove implements cluster.Administrator.
func (a administrator) Remove(ctx context.Context, node, member string) error {
	return a.changeExisting(ctx, node, "remove", member, a.api.Remove)
}

// Replace implements cluster.Replacer.
func (a administrator) Replace(ctx context.Context, node string, add, remove []cluster.Node) error {
	_, err := send(ctx, a.nodes, node, "replace voters", func(at cluster.Node) (none struct{}, err error) {
		if a.api.Replace == nil {
			return none, Failed(errors.ErrUnsupported)
		}
		return none, a.api.Replace(ctx, at, add, remove)
	})
	return err
}
