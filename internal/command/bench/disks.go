package bench

import (
	"context"
	"fmt"
	"os"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/run/runner"
	"coup/nemesis/crashfault"
)

// diskRounds is how many times compareDisks measures each kind of disk.
const diskRounds = 5

// diskRates are the acknowledged writes per second on each kind of disk.
type diskRates struct {
	Plain     float64
	PowerLoss float64 // the power-loss file system
	Watched   float64 // the same, while it counts crash points
}

// compareDisks measures a single node on each kind of disk in turn. It ignores o.Nodes, o.ValueSize and o.Dir.
func compareDisks(ctx context.Context, o Options, start startFunc,
	observer runner.Observer) (rates diskRates, err error) {
	o.Nodes, o.ValueSize = 1, 0
	powerLoss := func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
		o.PlainDisks = false
		return start(ctx, o)
	}
	watched := func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
		c, err := powerLoss(ctx, o)
		if err != nil {
			return c, err
		}
		if _, watches := c.(crashpoint.Cluster); !watches {
			return c, fmt.Errorf("%s has no crash points", c.Environment())
		}
		return c, crashfault.CollectPoints(ctx, c, new(crashpoint.Coverage), crashpoint.Load) // it turns watching on
	}
	for range diskRounds {
		for _, disk := range []struct {
			start startFunc
			rate  *float64
		}{{start, &rates.Plain}, {powerLoss, &rates.PowerLoss}, {watched, &rates.Watched}} {
			n, err := countWrites(ctx, o, disk.start, observer)
			if err != nil {
				return rates, err
			}
			*disk.rate += float64(n) / diskRounds / o.Duration.Seconds()
		}
	}
	return rates, nil
}

// countWrites returns how many writes a cluster acknowledges. It keeps the logs only if the measurement fails.
func countWrites(ctx context.Context, o Options, start startFunc, observer runner.Observer) (n int, err error) {
	if o.Dir, err = os.MkdirTemp("", "coup-bench-"); err != nil {
		return 0, err
	}
	if err := os.Chmod(o.Dir, 0o755); err != nil { // a node may switch to another user and still read its files there
		return 0, err
	}
	measured, err := measureCluster(ctx, o, start, observer)
	if err != nil {
		return 0, fmt.Errorf("%w; logs are in %s", err, o.Dir)
	}
	return measured[0].OK, os.RemoveAll(o.Dir)
}
