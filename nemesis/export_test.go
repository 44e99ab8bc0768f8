package nemesis

import (
	"context"
	"time"

	"coup/cluster"
)

// TryOut installs and heals a fault in an in-memory cluster whose leader is n2. It returns what a run would record.
func TryOut(ctx context.Context, f Fault, seed uint64) (members []string, events []Event) {
	began := time.Now()
	var c cluster.Cluster = newFake(5)
	in, installed := f.Install(ctx, c, leaders{"n2"}, seeded(seed))
	events = []Event{
		{ID: 1, Fault: f.Name, Phase: Install, Outcome: installed},
		{ID: 1, Fault: f.Name, Phase: Heal, End: time.Since(began), Outcome: in.Heal(ctx)},
	}
	return IDs(c), events
}
