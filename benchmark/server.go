// Package benchmark measures how many realistic bugs coup's default run finds, and how soon. Package node is the store
// under test, and command measure runs it as processes. The tests of this package run it under couptest.Simulate.
package benchmark

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"coup/benchmark/node"
	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/workload"
)

// Server describes the store to couptest. To run it as processes, set Path to the benchnode program.
func Server() *couptest.Server {
	return &couptest.Server{Called: "benchmark", Arguments: arguments, Ask: ask, Members: members}
}

func arguments(l cluster.Launch) []string {
	var peers []string
	for _, p := range l.Peers {
		if l.Begins == cluster.Found {
			peers = append(peers, p.Address)
		}
	}
	return []string{"-address", l.Address, "-data", l.Data, "-peers", strings.Join(peers, ",")}
}

func client(url string) node.Client { return node.Client{HTTP: http.DefaultClient, URL: url} }

func ask(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	c := client(url)
	switch value := op.Value.(type) {
	case history.Int:
		return nil, classify(c.Put(ctx, op.Key, fmt.Sprint(value)))
	case history.Pair:
		return nil, classify(c.CompareAndSet(ctx, op.Key, fmt.Sprint(value[0]), fmt.Sprint(value[1])))
	}
	text, err := c.Get(ctx, op.Key)
	if text == "" || err != nil {
		return nil, classify(err)
	}
	number, err := strconv.ParseInt(text, 10, 64)
	return history.Int(number), err
}

func members(ctx context.Context, url, add, remove string) (voters []string, err error) {
	switch c := client(url); {
	case add != "":
		err = c.Add(ctx, add)
	case remove != "":
		err = c.Remove(ctx, remove)
	default:
		voters, err = c.Members(ctx)
	}
	return voters, classify(err)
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
