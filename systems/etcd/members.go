package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"coup/cluster"
	"coup/systems"
)

var _ cluster.Administered = System{}

// AddedFirst implements cluster.Administered. A new node refuses to start unless it has been added.
func (System) AddedFirst() bool { return true }

// Farewell implements cluster.Administered.
func (System) Farewell() string { return "the member has been permanently removed from the cluster" }

// Administer implements cluster.Administered.
func (System) Administer(nodes []cluster.Node) cluster.Administrator {
	return administrator{&connection{http: &http.Client{Transport: &http.Transport{}},
		nodes: func() []cluster.Node { return nodes }}}
}

// administrator sends membership requests.
type administrator struct{ *connection }

// member is etcd's description of a member. Name is empty until the member has started.
type member struct {
	ID      number   `json:"ID"`
	Name    string   `json:"name"`
	Peers   []string `json:"peerURLs"`
	Learner bool     `json:"isLearner"`
}

// peerURL returns the URL at which peers reach a member.
func peerURL(address string) string { return fmt.Sprintf("http://%s:%d", address, peerPort) }

// list returns the members keyed by node ID, matching them to nodes by address.
func (a administrator) list(ctx context.Context, node string, linearizable bool) (all map[string]member, err error) {
	at, err := a.url(node)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Members []member `json:"members"`
	}
	if err := a.post(ctx, at, "/v3/cluster/member/list", object{"linearizable": linearizable}, &reply); err != nil {
		return nil, err
	}
	all = map[string]member{}
	for _, m := range reply.Members {
		name := m.Name
		for _, n := range a.nodes() {
			for _, p := range m.Peers {
				if u, err := url.Parse(p); err == nil && u.Hostname() == n.Address {
					name = n.ID
				}
			}
		}
		all[name] = m
	}
	return all, nil
}

// Members implements cluster.Administrator.
func (a administrator) Members(ctx context.Context, node string, linearizable bool) (names []string, err error) {
	all, err := a.list(ctx, node, linearizable)
	for name := range all {
		names = append(names, name)
	}
	return names, err
}

var (
	_ cluster.Transferrer = administrator{}
	_ cluster.Readdresser = administrator{}
)

// Features implements cluster.Reconfigurer. etcd cannot demote a voter.
func (administrator) Features() cluster.MembershipFeatures {
	return cluster.MembershipFeatures{Learners: true, LinearizableList: true, Transfers: true, Moves: true}
}

// List implements cluster.Reconfigurer.
func (a administrator) List(ctx context.Context, node string) (listed cluster.Members, err error) {
	all, err := a.list(ctx, node, true)
	for name, m := range all {
		if m.Learner {
			listed.Learners = append(listed.Learners, name)
		} else {
			listed.Voters = append(listed.Voters, name)
		}
	}
	return listed, err
}

// joining returns an error if a member other than besides has been added but has not started yet, and so has no name. A
// starting member exits if the number of members differs from its --initial-cluster, so the membership must not change
// until then. A node that is only reserved has no URL and is not about to start.
func (a administrator) joining(all map[string]member, besides string) error {
	for id, m := range all {
		if n, err := systems.Find(a.nodes(), id); m.Name == "" && id != besides && (err != nil || n.ClientURL != "") {
			return &cluster.RefusedError{Err: fmt.Errorf("%s has not started yet", id)}
		}
	}
	return nil
}

// listBeforeChange returns the members by which to decide whether a change is sent. A linearizable listing would keep
// every change from a partitioned leader. The node's own view therefore suffices if it calls for the change, and has
// every node that runs.
func (a administrator) listBeforeChange(ctx context.Context, node, changed string, removes bool) (map[string]member,
	error) {
	all, err := a.list(ctx, node, false)
	_, listed := all[changed]
	lacks := func(n cluster.Node) bool { return n.ClientURL != "" && all[n.ID].Name == "" }
	if err != nil || listed == removes && !slices.ContainsFunc(a.nodes(), lacks) {
		return all, err
	}
	return a.list(ctx, node, true)
}

// Add implements cluster.Administrator.
func (a administrator) Add(ctx context.Context, node string, newcomer cluster.Node) error {
	return a.add(ctx, node, newcomer, false)
}

// AddLearner implements cluster.Reconfigurer.
func (a administrator) AddLearner(ctx context.Context, node string, newcomer cluster.Node) error {
	return a.add(ctx, node, newcomer, true)
}

// Promote implements cluster.Reconfigurer.
func (a administrator) Promote(ctx context.Context, node, name string) error {
	all, err := a.list(ctx, node, true)
	m, found := all[name]
	if err != nil || !found {
		return &cluster.RefusedError{Err: cmp.Or(err, fmt.Errorf("%s is not a member", name))}
	}
	err = a.sendChange(ctx, node, "/v3/cluster/member/promote", object{"ID": m.ID})
	// A follower forwards a promotion, and repeats it if the leader fails. The error may thus come from the repetition,
	// although the first attempt took effect.
	if rejected, ok := errors.AsType[*refusal](err); ok && rejected.Code == failedPrecondition {
		return rejected
	}
	return err
}

// Transfer implements cluster.Transferrer.
func (a administrator) Transfer(ctx context.Context, node, name string) error {
	all, err := a.list(ctx, node, false)
	m, found := all[name]
	if err != nil || !found {
		return &cluster.RefusedError{Err: cmp.Or(err, fmt.Errorf("%s is not a member", name))}
	}
	return a.sendChange(ctx, node, "/v3/maintenance/transfer-leadership", object{"targetID": m.ID})
}

// Readdress implements cluster.Readdresser.
func (a administrator) Readdress(ctx context.Context, node string, moved cluster.Node) error {
	all, err := a.list(ctx, node, true)
	m, found := all[moved.ID]
	if err != nil || !found {
		return &cluster.RefusedError{Err: cmp.Or(err, fmt.Errorf("%s is not a member", moved.ID))}
	}
	urls := []string{peerURL(moved.Address)}
	if slices.Equal(m.Peers, urls) {
		return nil
	}
	return a.sendChange(ctx, node, "/v3/cluster/member/update", object{"ID": m.ID, "peerURLs": urls})
}

func (a administrator) add(ctx context.Context, node string, newcomer cluster.Node, learner bool) error {
	all, err := a.listBeforeChange(ctx, node, newcomer.ID, false)
	if err != nil {
		return &cluster.RefusedError{Err: err}
	}
	if _, added := all[newcomer.ID]; added {
		return nil
	}
	if err := a.joining(all, ""); err != nil {
		return err
	}
	return a.sendChange(ctx, node, "/v3/cluster/member/add",
		object{"peerURLs": []string{peerURL(newcomer.Address)}, "isLearner": learner})
}

// removalSent holds the hexadecimal IDs of the members that coup has tried to remove. etcd v3.7.4 panics if it gets a
// status request between applying its own removal and exiting, so Observe sends these members none.
var removalSent sync.Map

// Remove implements cluster.Administrator.
func (a administrator) Remove(ctx context.Context, node, name string) error {
	all, err := a.listBeforeChange(ctx, node, name, true)
	if err != nil {
		return &cluster.RefusedError{Err: err}
	}
	m, found := all[name]
	if !found {
		return nil
	}
	if err := a.joining(all, name); err != nil {
		return err
	}
	removalSent.Store(strconv.FormatUint(uint64(m.ID), 16), true)
	return a.sendChange(ctx, node, "/v3/cluster/member/remove", object{"ID": m.ID})
}

// failedPrecondition is the gRPC status code of a change that etcd rejects without proposing it.
const failedPrecondition = 9

func (a administrator) sendChange(ctx context.Context, node, route string, payload any) error {
	at, err := a.url(node)
	if err == nil {
		err = a.post(ctx, at, route, payload, &struct{}{})
	}
	var refused *refusal
	if err != nil && (hadNoEffect(err) || errors.As(err, &refused) && refused.Code == failedPrecondition) {
		return &cluster.RefusedError{Err: err}
	}
	return err
}
