package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/witness"
)

const (
	// AdminTimeout is how long a listing may take to show the change of a script, in addition to the failover time.
	AdminTimeout = 5 * time.Second
	// changeTimeout is how long an admin client waits for a response, in addition to the system's failover time.
	changeTimeout = 3 * time.Second
	// listTimeout bounds one listing.
	listTimeout = 2 * time.Second
	// listingWait bounds the wait for a usable listing, in addition to the system's failover and restart times.
	listingWait = 25 * time.Second
	// A listing that is not linearizable may be stale on every member for a moment. It counts against the system only
	// after the members have agreed on an impossible listing for staleTime, and staleListings times.
	staleTime     = 10 * time.Second
	staleListings = 20
	// spreadTime is how long a change may take to reach the voters that no fault keeps from it.
	spreadTime = time.Second
)

// A setting says what else may have disturbed the nodes while their members are changed. Unless that is nothing, the
// run judges whether they recover, and only the movable nodes are restarted.
type setting int

const (
	alone        setting = iota // nothing, so all voters must agree on the members
	inScript                    // earlier steps, so a majority is enough unless a voter disagrees
	besideFaults                // faults that may still be active, so a majority is enough
)

// A change gives one member another role.
type change struct {
	op     membership.Op
	member string
}

// adminClients sends membership requests, records them, and tracks what is known about the members. Only send and list
// may be called concurrently.
type adminClients struct {
	nodes    cluster.Cluster
	software cluster.Administered
	features cluster.MembershipFeatures
	failover time.Duration
	origin   time.Time // the start of the run
	shared   *Shared
	// offline holds the nodes that have an address but no process, and so are not among the cluster's nodes.
	offline   map[string]cluster.Node
	config    membership.Config // from the latest settled listing
	violation error
	differing disagreements
	permanent []string // the nodes that remain voters throughout
	readOnly  []string // the nodes that were started as read-only peers
	farewell  string   // if set, replaces the software's words with which a removed node may exit
	// leaderLists means that only the leader lists the members, so that the errors of other nodes do not matter.
	leaderLists bool
	setting     setting
	// setAside, if not nil, gets each violation, so that it does not end the requests.
	setAside func(error)

	mu           sync.Mutex
	history      membership.History
	settled      bool            // no change has been sent since config was listed
	removeSent   map[string]bool // nodes that may have been removed
	pendingUntil time.Time       // until then, a request with an unknown outcome may still take effect
	divertsUntil time.Time       // the same for those that could alter the original members
	lastError    error           // of a change
	acknowledgments
}

func newAdminClients(s *nemesis.Scene) *adminClients {
	a := &adminClients{nodes: s.Cluster, software: API(s.Cluster), origin: time.Now(), shared: sharedIn(s),
		failover: cluster.TraitsOf(s.Cluster).Failover, offline: map[string]cluster.Node{},
		removeSent: map[string]bool{}, history: membership.History{Version: membership.Version}}
	if clock, ok := s.View.(nemesis.RunClock); ok {
		a.origin = a.origin.Add(-clock.Elapsed())
	}
	a.features = Features(s.Cluster)
	return a
}

// Features returns what the membership API of a cluster supports besides adding and removing a member. The cluster must
// have such an API.
func Features(c cluster.Cluster) (f cluster.MembershipFeatures) {
	admin := API(c).Administer(nil)
	defer admin.Close()
	if r, ok := admin.(cluster.Reconfigurer); ok {
		f = r.Features()
	}
	_, replaces := admin.(cluster.Replacer)
	_, demotes := admin.(cluster.Demoter)
	_, transfers := admin.(cluster.Transferrer)
	_, readdresses := admin.(cluster.Readdresser)
	f.Replaces = f.Replaces && replaces
	f.Demotes = f.Demotes && demotes
	f.Transfers = f.Transfers && transfers
	f.Moves = f.Moves && readdresses
	return f
}

func (a *adminClients) now() time.Duration { return time.Since(a.origin) }

// stopsWhenRemoved reports whether a removed node can rejoin only with an empty disk.
func (a *adminClients) stopsWhenRemoved() bool {
	return RejoinsEmpty(a.software) || a.software.AddedFirst() || a.features.JoinsOnStart
}

// allowExit lets a node exit as a removed one does.
func (a *adminClients) allowExit(id string) {
	e, explains := a.nodes.(cluster.ExitExplainer)
	if !explains {
		return
	}
	if words := cmp.Or(a.farewell, a.software.Farewell()); words != "" {
		e.ExpectExit(id, words)
	}
}

func (a *adminClients) runningNode(id string) (cluster.Node, bool) {
	nodes := a.nodes.Nodes()
	if i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == id }); i >= 0 {
		return nodes[i], true
	}
	return cluster.Node{}, false
}

func (a *adminClients) runningVoters() []string {
	return slices.DeleteFunc(nemesis.IDs(a.nodes), func(id string) bool { return !slices.Contains(a.config.Voters, id) })
}

// nonMembers returns the nodes that the latest settled listing lacks. One of them may still claim to be the leader.
func (a *adminClients) nonMembers() []string {
	return slices.DeleteFunc(nemesis.IDs(a.nodes), a.config.Contains)
}

// A route says which node gets a request.
type route struct {
	node  string
	alone bool // no other node may get it, even after a redirect
}

// connect returns a new administrator, because a node's URL may change when it restarts, and the nodes that it knows.
func (a *adminClients) connect(by route) (cluster.Reconfigurer, []cluster.Node) {
	nodes := slices.AppendSeq(slices.Clone(a.nodes.Nodes()), maps.Values(a.offline))
	for i, n := range nodes {
		nodes[i].ReadOnly = slices.Contains(a.readOnly, n.ID)
		if by.alone && n.ID != by.node {
			nodes[i].ClientURL = ""
		}
	}
	admin := a.software.Administer(nodes)
	if r, ok := admin.(cluster.Reconfigurer); ok {
		return r, nodes
	}
	return votersOnly{admin}, nodes
}

// votersOnly adapts an Administrator that has no learners and promises nothing about its listings.
type votersOnly struct{ cluster.Administrator }

func (votersOnly) Features() cluster.MembershipFeatures { return cluster.MembershipFeatures{} }

func (v votersOnly) List(ctx context.Context, node string) (cluster.Members, error) {
	voters, err := v.Members(ctx, node, false)
	return cluster.Members{Voters: voters}, err
}

func (votersOnly) AddLearner(context.Context, string, cluster.Node) error {
	return &cluster.RefusedError{Err: errors.ErrUnsupported}
}

func (votersOnly) Promote(context.Context, string, string) error {
	return &cluster.RefusedError{Err: errors.ErrUnsupported}
}

func (a *adminClients) record(r membership.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.history.Requests = append(a.history.Requests, r)
	if r.Op != membership.List {
		a.settled = false
	}
}

// send sends changes to a node in one request, and records them. Several changes need MembershipFeatures.Replaces.
func (a *adminClients) send(ctx context.Context, client int, node string, changes ...change) error {
	return a.sendBy(ctx, route{node: node}, client, changes)
}

func (a *adminClients) sendBy(ctx context.Context, by route, client int, changes []change) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout+a.failover)
	defer cancel()
	node := by.node
	admin, nodes := a.connect(by)
	defer admin.Close()
	for _, c := range changes {
		if c.op == membership.Remove {
			a.allowExit(c.member)
		}
	}
	invoked := a.now()
	err := call(ctx, admin, nodes, node, changes)
	returned := a.now()
	result := ResultOf(err)
	deferred := a.features.Defers && slices.ContainsFunc(changes, func(c change) bool { return c.op == membership.Add })

	a.mu.Lock()
	defer a.mu.Unlock()
	a.settled = false
	for i, c := range changes {
		a.history.Requests = append(a.history.Requests, membership.Request{Client: client, Op: c.op, Member: c.member,
			Node: node, Invoke: invoked, Return: returned, Result: result, Error: nemesis.SummarizeError(err), Continued: i > 0,
			Deferred: deferred})
		if result != membership.Refused && c.op == membership.Remove {
			a.removeSent[c.member] = true
		}
	}
	if result == membership.Unknown && changes[0].op != membership.Transfer {
		a.notePending(changes)
	}
	if result == membership.OK && a.setting == besideFaults && client == 0 { // another client may undo a change
		a.expectListing(a.history.Requests[len(a.history.Requests)-len(changes):])
	}
	if result == membership.OK && changes[0].op == membership.Remove {
		a.shared.removes.Store(true)
	}
	if err != nil {
		err = cluster.NameRequest(fmt.Sprint(changes[0].op, " ", changes[0].member), node, err)
		a.lastError = err
	}
	return err
}

// call calls the method of admin that makes the changes.
func call(ctx context.Context, admin cluster.Reconfigurer, nodes []cluster.Node, at string, changes []change) error {
	members := map[membership.Op][]cluster.Node{}
	for _, c := range changes {
		member := cluster.Node{ID: c.member}
		if i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == c.member }); i >= 0 {
			member = nodes[i]
		}
		members[c.op] = append(members[c.op], member)
	}
	if len(changes) > 1 {
		return admin.(cluster.Replacer).Replace(ctx, at, members[membership.Add], members[membership.Remove])
	}
	switch c := changes[0]; c.op {
	case membership.Add:
		return admin.Add(ctx, at, members[c.op][0])
	case membership.AddLearner:
		return admin.AddLearner(ctx, at, members[c.op][0])
	case membership.Promote:
		return admin.Promote(ctx, at, c.member)
	case membership.Demote:
		return admin.(cluster.Demoter).Demote(ctx, at, c.member)
	case membership.Transfer:
		return admin.(cluster.Transferrer).Transfer(ctx, at, c.member)
	case membership.Move:
		return admin.(cluster.Readdresser).Readdress(ctx, at, members[c.op][0])
	case membership.Remove:
		return admin.Remove(ctx, at, c.member)
	default:
		return &cluster.RefusedError{Err: fmt.Errorf("there is no request %q", c.op)}
	}
}

// ResultOf classifies the error of a membership request.
func ResultOf(err error) membership.Result {
	switch {
	case err == nil:
		return membership.OK
	case errors.As(err, new(*cluster.RefusedError)):
		return membership.Refused
	}
	return membership.Unknown
}

// list asks one node for the members. It records nothing.
func (a *adminClients) list(ctx context.Context, node string) (membership.Request, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	admin, nodes := a.connect(route{node: node})
	defer admin.Close()
	request := membership.Request{Op: membership.List, Node: node, Invoke: a.now()}
	members, err := admin.List(ctx, node)
	for _, id := range slices.Concat(members.Voters, members.Learners) {
		if err == nil && !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.ID == id }) {
			err = fmt.Errorf("the response contains %.80q, which is not a node", id)
		}
	}
	if err == nil && len(members.Voters) == 0 {
		err = fmt.Errorf("the response has no voters: %w", witness.ErrNoMembership)
	}
	if errors.Is(err, witness.ErrNoMembership) && a.features.LinearizableList && slices.Contains(a.permanent, node) {
		witness.Report(ctx, fmt.Sprintf("%s was asked for the members, but %s", node, nemesis.SummarizeError(err)))
	}
	request.Return, request.Result, request.Error = a.now(), ResultOf(err), nemesis.SummarizeError(err)
	if err != nil {
		return request, cluster.NameRequest("list members", node, err)
	}
	request.Listed = &membership.Config{Voters: slices.Sorted(slices.Values(members.Voters)),
		Learners: slices.Sorted(slices.Values(members.Learners))}
	if request.Consistency = membership.Stale; a.features.LinearizableList {
		request.Consistency = membership.Linearizable
	}
	return request, nil
}

// currentMembers asks all nodes at once. It returns the first linearizable listing or, if the system has none, the
// listing on which all of its running voters agree. It does not wait for other nodes, since a removed one may hang.
func (a *adminClients) currentMembers(ctx context.Context) (membership.Request, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A node that adds itself must know that it has joined before it is removed, or it would join again.
	first := a.features.LinearizableList && !a.features.JoinsOnStart
	nodes, begun := nemesis.IDs(a.nodes), a.now()
	listings, failures := make([]membership.Request, len(nodes)), make([]error, len(nodes))
	for i, node := range nodes {
		listings[i].Node, failures[i] = node, errPending
	}
	var mu sync.Mutex
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() {
			listing, err := a.list(ctx, node)
			mu.Lock()
			defer mu.Unlock()
			listings[i], failures[i] = listing, err
			if _, unsettled := agreedListing(listings, failures, a.leaderLists); first && err == nil || unsettled == nil {
				cancel()
			}
		})
	}
	group.Wait()
	a.differing.see(listings)
	if i := slices.Index(failures, nil); first && i >= 0 {
		return listings[i], nil
	}
	listing, err := agreedListing(listings, failures, a.leaderLists)
	if err == nil {
		listing.Invoke, listing.Return, listing.Consistency = begun, a.now(), membership.Converged
	}
	return listing, err
}

// onlyLeaderLists reports whether one node lists the members, and all others reject that request although they work.
func (a *adminClients) onlyLeaderLists(ctx context.Context, s *nemesis.Scene) bool {
	var listers []string
	for _, node := range nemesis.IDs(a.nodes) {
		request, err := a.list(ctx, node)
		if err == nil {
			listers = append(listers, node)
			continue
		}
		if _, down := s.Status(ctx, node); down != nil || request.Return-request.Invoke > listTimeout/2 {
			return false
		}
	}
	return len(listers) == 1 && (!cluster.TraitsOf(a.nodes).Leader || slices.Equal(listers, s.View.Leaders(ctx)))
}

var errPending = errors.New("the node has not responded yet")

// agreedListing returns a voter's listing that all of its voters have returned. failures holds the error of each node.
// If leaderLists is set, only the voters that return a listing must agree.
func agreedListing(listings []membership.Request, failures []error, leaderLists bool) (membership.Request, error) {
	var disagreement error
	for _, listing := range listings {
		if listing.Listed == nil {
			continue
		}
		var err error
		for i, other := range listings {
			switch {
			case !slices.Contains(listing.Listed.Voters, other.Node): // some systems send learners nothing
			case leaderLists && failures[i] != nil && failures[i] != errPending:
			case failures[i] != nil:
				err = failures[i]
			case !other.Listed.Equal(*listing.Listed):
				err = fmt.Errorf("%s lists %s, but %s lists %s", listing.Node, listing.Listed, other.Node, other.Listed)
			}
		}
		if err == nil && slices.Contains(listing.Listed.Voters, listing.Node) {
			return listing, nil
		}
		disagreement = cmp.Or(disagreement, err)
	}
	return membership.Request{}, cmp.Or(disagreement, cmp.Or(failures...),
		errors.New("no running node lists itself as a voter"))
}

// settle waits until the members are known, records the listing, and checks the history.
func (a *adminClients) settle(ctx context.Context) error {
	traits := cluster.TraitsOf(a.nodes)
	restart := max(traits.Restart(len(a.nodes.Nodes())), traits.Start)
	ctx, cancel := context.WithTimeout(ctx, listingWait+2*a.failover+restart)
	defer cancel()
	a.differing.end() // the nodes were not polled in the meantime
	defer a.differing.end()
	var wrongSince time.Time
	wrong := 0
	begun := a.now()
	err := nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
		listing, err := a.currentMembers(ctx)
		if err != nil && a.majoritySuffices() {
			if confirmed, unconfirmed := a.listAnyMajority(ctx); unconfirmed == nil {
				listing, err = confirmed, nil
			}
		}
		if err != nil {
			return err
		}
		a.compareAcknowledged(listing)
		if listing.Consistency == membership.Converged && a.violation == nil {
			if err = a.history.CheckListing(listing); errors.As(err, new(*membership.Violation)) {
				if wrong++; wrong == 1 {
					wrongSince = time.Now()
				}
				if wrong < staleListings || time.Since(wrongSince) < staleTime+a.failover {
					return fmt.Errorf("all members still list %s", listing.Listed)
				}
				a.violation = err
			}
		}
		if !a.settled || !listing.Listed.Equal(a.config) || a.confirms(listing) {
			a.record(listing)
			if listing.Consistency == membership.Linearizable && a.violation == nil {
				a.violation = a.history.Check()
			}
		}
		if a.setAside != nil && a.violation != nil {
			a.setAside(a.violation)
			a.violation = nil
		}
		a.config, a.settled = *listing.Listed, true
		return nil
	})
	// The checker needs to know for how long the members were unsettled. A malformed listing may be the client's fault.
	if err != nil && !errors.Is(err, witness.ErrNoMembership) {
		a.record(membership.Request{Op: membership.List, Node: "every node", Invoke: begun, Return: a.now(),
			Result: membership.Unknown, Error: nemesis.SummarizeError(err)})
	}
	return err
}

// majoritySuffices reports whether the listing of a majority may stand in for that of currentMembers.
func (a *adminClients) majoritySuffices() bool {
	if a.setting == alone || a.features.LinearizableList && !a.features.JoinsOnStart {
		return false
	}
	d := a.differing.current
	return d == nil || a.setting == besideFaults && d.To-d.From >= spreadTime
}

// confirms reports whether all voters agree on members that only a majority had listed, which could not be checked.
func (a *adminClients) confirms(listing membership.Request) bool {
	requests := a.history.Requests
	return a.setting == besideFaults && listing.Consistency == membership.Converged && len(requests) > 0 &&
		requests[len(requests)-1].Consistency == membership.Stale
}

// listForMajority is like list for a system whose listings may be stale. A majority must confirm the voters.
func (a *adminClients) listForMajority(ctx context.Context, node string) (membership.Request, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	admin, _ := a.connect(route{node: node})
	defer admin.Close()
	invoked := a.now()
	voters, err := admin.Members(ctx, node, true)
	if err != nil {
		return membership.Request{}, err
	}
	listing, err := a.list(ctx, node) // only this one has the learners
	if err == nil && !SameNodes(listing.Listed.Voters, voters) {
		err = errOtherVoters
	}
	listing.Invoke = invoked
	return listing, err
}

// listAnyMajority returns the listing of a voter that a majority confirms, or the error of the last node that it asked.
func (a *adminClients) listAnyMajority(ctx context.Context) (membership.Request, error) {
	nodes := nemesis.IDs(a.nodes)
	if a.setting == besideFaults { // the removed nodes may be a majority of the members that they still list
		nodes = a.runningVoters()
	}
	failure := errors.New("no running node lists itself as a voter")
	for _, node := range nodes {
		if listing, err := a.listForMajority(ctx, node); err != nil {
			failure = cluster.NameRequest("list members", node, err)
		} else if slices.Contains(listing.Listed.Voters, node) {
			return listing, nil
		}
	}
	return membership.Request{}, failure
}

// SameNodes reports whether a and b list the same nodes, in any order.
func SameNodes(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
