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

// Members implements cluster.Administrator.
func (a administrator) Members(ctx context.Context, node string, agreed bool) (names []string, err error) {
	answer, err := a.order(ctx, http.MethodGet, node, fmt.Sprintf("?agreed=%t", agreed))
	if err != nil {
		return nil, err
	}
	return names, json.Unmarshal(answer, &names)
}

// Add implements cluster.Administrator.
func (a administrator) Add(ctx context.Context, node string, newcomer cluster.Node) error {
	_, err := a.order(ctx, http.MethodPut, node,
		"/"+newcomer.ID+"?address="+url.QueryEscape(peerAddress(newcomer.Address)))
	return err
}

// Remove implements cluster.Administrator.
func (a administrator) Remove(ctx context.Context, node, member string) error {
	_, err := a.order(ctx, http.MethodDelete, node, "/"+member)
	return err
}
