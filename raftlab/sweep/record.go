package sweep

import (
	"context"

	"coup/raftlab/sim"
)

// Record performs the run for a seed and returns it as scenario lines. The failure is nil if the run passed.
func (o Options) Record(ctx context.Context, seed uint64) (script []string, failure *Failure) {
	var s sim.Script
	if out := o.run(ctx, seed, &s); out.Failed > 0 {
		failure = &out.Failures[0]
	}
	return s.Lines(), failure
}
