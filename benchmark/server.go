// Package benchmark measures how many realistic bugs coup's default run finds, and how soon. Package node is the store
// under test, and command measure runs it as processes. The tests of this package run it under couptest.Simulate.
package benchmark

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"coup/benchmark/node"
	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Server describes the store to couptest. To run it as processes, set Path to the benchnode program.
func Server() *couptest.Server {
	return &couptest.Server{SystemName: "benchmark", Arguments: arguments, Ask: perform, Status: status,
		Membership: members, Operations: []string{"delete", workload.LargeValues}, SurvivesDiskStall: true}
}

func arguments(l cluster.Launch) []string {
	var peers []string
	for _, p := range l.Peers {
		if l.Begins == cluster.Bootstrap {
			peers = append(peers, p.Address)
		}
	}
	return []string{"-address", l.Address, "-data", l.Data, "-peers", strings.Join(peers, ",")}
}

func client(url string) node.Client { return node.Client{HTTP: http.DefaultClient, URL: url} }

func perform(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	c := client(url)
	switch expected, written := systems.Strings(op); op.F {
	case history.Write:
		return nil, classify(c.Put(ctx, op.Key, written))
	case history.CAS:
		return nil, classify(c.CompareAndSet(ctx, op.Key, expected, written))
	case history.Delete:
		return nil, classify(c.Delete(ctx, op.Key))
	}
	text, err := c.Get(ctx, op.Key)
	if text == "" || err != nil {
		return nil, classify(err)
	}
	return history.Text(text), nil
}

func status(ctx context.Context, at cluster.Node) (systems.Status, error) {
	s, err := client(at.ClientURL).Status(ctx)
	return systems.Status{Leader: s.Leads, Term: s.Term}, err
}

var members = &systems.Membership{
	LinearizableList: true,
	List: func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
		voters, err = client(at.ClientURL).Members(ctx)
		return voters, nil, classify(err)
	},
	Add: func(ctx context.Context, at, member cluster.Node) error {
		return classify(client(at.ClientURL).Add(ctx, member.Address))
	},
	Remove: func(ctx context.Context, at, member cluster.Node) error {
		return classify(client(at.ClientURL).Remove(ctx, member.Address))
	},
}

// classify marks the errors after which a request certainly had no effect.
func classify(err error) error {
	switch {
	case errors.Is(err, node.ErrMismatch):
		return couptest.ErrMismatch
	case errors.Is(err, node.ErrRefused):
		return couptest.Failed(err)
	}
	return err
}
