package sweep

import (
	"context"

	"coup/raftlab/sim"
)

// Record does the run of a seed and takes it down as lines of a scenario. The failure is nil when nothing failed.
func (o Options) Record(ctx context.Context, seed uint64) (script []string, failure *Failure) {
	var s sim.Script
	if out := o.run(ctx, seed, &s); out.Failed > 0 {
		failure = &out.Failures[0]
	}
	return s.Lines(), failure
}
