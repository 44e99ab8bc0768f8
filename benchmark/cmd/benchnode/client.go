package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"coup/benchmark/node"
	"coup/systems/file/kit"
)

// serveClient serves the operations, the basic membership requests and any further ones.
func serveClient(do func(context.Context, node.Client, kit.Request) (kit.Answer, error), further ...string) error {
	knows := []string{"role", "delete", "large-values", "list-members", "add-member", "remove-member"}
	return kit.ServeConcurrently(func(ctx context.Context, r kit.Request) (kit.Answer, error) {
		answer, err := do(ctx, node.Client{HTTP: kit.HTTP, URL: r.URL}, r)
		switch {
		case errors.Is(err, node.ErrMismatch):
			err = kit.ErrMismatch
		case errors.Is(err, node.ErrRefused):
			err = kit.ErrRefused
		}
		return answer, err
	}, append(knows, further...)...)
}

// do executes one request. Values are stored as their JSON text.
func do(ctx context.Context, c node.Client, r kit.Request) (kit.Answer, error) {
	switch r.Op {
	case "read":
		value, err := c.Get(ctx, r.Key)
		if value == "" {
			return kit.Answer{}, err
		}
		return kit.Answer{Value: json.RawMessage(value)}, err
	case "write":
		return kit.Answer{}, c.Put(ctx, r.Key, string(r.Value))
	case "delete":
		return kit.Answer{}, c.Delete(ctx, r.Key)
	case "cas":
		var pair [2]json.RawMessage
		if err := json.Unmarshal(r.Value, &pair); err != nil {
			return kit.Answer{}, err
		}
		return kit.Answer{}, c.CompareAndSet(ctx, r.Key, string(pair[0]), string(pair[1]))
	case "list-members":
		voters, err := c.Members(ctx)
		return kit.Answer{Value: voters}, err
	case "add-member":
		return kit.Answer{}, c.Add(ctx, r.Member.Address)
	case "remove-member":
		return kit.Answer{}, c.Remove(ctx, r.Member.Address)
	case "role":
		status, err := c.Status(ctx)
		if status.Leads {
			return kit.Answer{Value: "leader", Term: status.Term}, err
		}
		return kit.Answer{Value: "follower", Term: status.Term}, err
	}
	return kit.Answer{}, fmt.Errorf("%w: unknown operation %q", node.ErrRefused, r.Op)
}
