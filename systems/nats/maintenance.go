package nats

import (
	"context"
	"crypto/rand"
	"encoding/json"

	"coup/cluster"
	"coup/history"
	"coup/systems"
)

var maintenance = []systems.Maintenance{
	{Name: "trim", Operation: history.Trim, Workloads: []string{retention}},
	{Name: "purge", Operation: history.Purge, Workloads: []string{retention}},
	{Name: "update-stream", Do: operator(updateStream)},
	// Any server forwards the request to the leader. A standalone server, which has no follower, would refuse it.
	{Name: "move-leader", Do: operator(stepDown), On: "follower"},
}

// operator adapts a function to systems.Maintenance.Do.
func operator(do func(context.Context, *link) error) func(context.Context, cluster.Node, []cluster.Node) error {
	return func(ctx context.Context, at cluster.Node, _ []cluster.Node) error {
		l, err := reach(ctx, at, client)
		if err != nil {
			return systems.Failed(err)
		}
		defer l.Close()
		return do(ctx, l)
	}
}

// updateStream changes the stream's description, which makes every replica rewrite the stream's configuration.
func updateStream(ctx context.Context, l *link) error {
	var info struct {
		Config map[string]json.RawMessage `json:"config"`
	}
	if err := api(ctx, l, "$JS.API.STREAM.INFO."+stream, object{}, &info); err != nil {
		return systems.Failed(err)
	}
	config := object{}
	for name, value := range info.Config {
		config[name] = value
	}
	config["description"] = rand.Text()
	return api(ctx, l, "$JS.API.STREAM.UPDATE."+stream, config, &struct{}{})
}

func stepDown(ctx context.Context, l *link) error {
	return api(ctx, l, "$JS.API.STREAM.LEADER.STEPDOWN."+stream, object{}, &struct{}{})
}
