package hashicorp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"coup/cluster"
	"coup/systems"
)

var _ cluster.Administered = System{}

// AddedFirst implements cluster.Administered.
func (System) AddedFirst() bool { return false }

// Farewell implements cluster.Administered.
func (System) Farewell() string { return "" }

// Administer implements cluster.Administered.
func (System) Administer(nodes []cluster.Node) cluster.Administrator {
	return administrator{connection{&http.Client{Transport: &http.Transport{}}, func() []cluster.Node { return nodes },
		false}}
}

// administrator sends membership requests.
type administrator struct{ connection }

// order sends a request to a node's /members endpoint.
func (a administrator) order(ctx context.Context, method, node, path string) ([]byte, error) {
	base := a.url(node)
	if base == "" {
		return nil, &cluster.RefusedError{Err: fmt.Errorf("there is no %s", node)}
	}
	got, err := a.request(ctx, method, base+"/members"+path, "")
	switch {
	case systems.Unsent(err):
		return nil, &cluster.RefusedError{Err: errors.New(systems.Reason(err))}
	case got.status == http.StatusMisdirectedRequest:
		return nil, &cluster.RefusedError{Err: errors.New("not the leader")}
	case got.status == http.StatusServiceUnavailable:
		return nil, &cluster.RefusedError{Err: fmt.Errorf("HTTP status %d: %.200s", got.status, got.body)}
	case err != nil:
		err = errors.New(systems.Reason(err))
	case got.status != http.StatusOK:
		err = fmt.Errorf("HTTP status %d: %.200s", got.status, got.body)
	}
	return got.body, err
}

var (
	_ cluster.Demoter     = administrator{}
	_ cluster.Transferrer = administrator{}
	_ cluster.Readdresser = administrator{}
)

// Features implements cluster.Reconfigurer.
func (administrator) Features() cluster.MembershipFeatures {
	return cluster.MembershipFeatures{Learners: true, Demotes: true, Transfers: true, Moves: true}
}

func (a administrator) list(ctx context.Context, node string, agreed bool) (members cluster.Members, err error) {
	response, err := a.order(ctx, http.MethodGet, node, fmt.Sprintf("?agreed=%t", agreed))
	if err != nil {
		return members, err
	}
	err = json.Unmarshal(response, &members)
	return members, err
}

// List implements cluster.Reconfigurer.
func (a administrator) List(ctx context.Context, node string) (cluster.Members, error) {
	return a.list(ctx, node, false)
}

// Members implements cluster.Administrator.
func (a administrator) Members(ctx context.Context, node string, agreed bool) ([]string, error) {
	members, err := a.list(ctx, node, agreed)
	return members.Voters, err
}

// assign asks a node to give a member one of the roles that node.go accepts.
func (a administrator) assign(ctx context.Context, node string, member cluster.Node, role string) error {
	query := url.Values{"address": {peerAddress(member.Address)}, "role": {role}}
	_, err := a.order(ctx, http.MethodPut, node, "/"+member.ID+"?"+query.Encode())
	return err
}

// reassign is like assign, for a member that is known only by its ID.
func (a administrator) reassign(ctx context.Context, node, id, role string) error {
	member, err := systems.Find(a.nodes(), id)
	if err != nil {
		return &cluster.RefusedError{Err: err}
	}
	return a.assign(ctx, node, member, role)
}

// Add implements cluster.Administrator.
func (a administrator) Add(ctx context.Context, node string, newcomer cluster.Node) error {
	return a.assign(ctx, node, newcomer, "voter")
}

// AddLearner implements cluster.Reconfigurer.
func (a administrator) AddLearner(ctx context.Context, node string, newcomer cluster.Node) error {
	return a.assign(ctx, node, newcomer, "learner")
}

// Promote implements cluster.Reconfigurer.
func (a administrator) Promote(ctx context.Context, node, member string) error {
	return a.reassign(ctx, node, member, "voter")
}

// Demote implements cluster.Demoter.
func (a administrator) Demote(ctx context.Context, node, member string) error {
	return a.reassign(ctx, node, member, "demoted")
}

// Transfer implements cluster.Transferrer.
func (a administrator) Transfer(ctx context.Context, node, member string) error {
	return a.reassign(ctx, node, member, "leader")
}

// Readdress implements cluster.Readdresser. The library updates the address of a voter that is added again.
func (a administrator) Readdress(ctx context.Context, node string, member cluster.Node) error {
	return a.assign(ctx, node, member, "voter")
}

// Remove implements cluster.Administrator.
func (a administrator) Remove(ctx context.Context, node, member string) error {
	_, err := a.order(ctx, http.MethodDelete, node, "/"+member)
	return err
}
