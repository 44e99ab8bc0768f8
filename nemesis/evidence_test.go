package nemesis_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Catches a working fault that never counts as proven, because it records different evidence than it declares.
func TestEachFaultRecordsTheEvidenceItDeclares(t *testing.T) {
	for _, f := range catalogue.All() {
		t.Run(f.Name, func(t *testing.T) {
			for seed := range uint64(10) {
				synctest.Test(t, func(t *testing.T) {
					members, events := tryOut(t.Context(), f, seed)
					require.Empty(t, proof.Examine(events, proof.Run{Members: members}),
						"the Evidence of %s says what a run records of it", f.Name)
				})
			}
		})
	}
}

// tryOut installs and heals a fault in an in-memory cluster whose leader is n2. It returns what a run would record.
func tryOut(ctx context.Context, f nemesis.Fault, seed uint64) (members []string, events []nemesis.Event) {
	began := time.Now()
	var c cluster.Cluster = fakecluster.New(5)
	in, installed := f.Install(ctx, c, faulttest.Leaders{"n2"}, faulttest.Rand(seed))
	events = []nemesis.Event{
		{ID: 1, Fault: f.Name, Phase: nemesis.Install, Outcome: installed},
		{ID: 1, Fault: f.Name, Phase: nemesis.Heal, End: time.Since(began), Outcome: in.Heal(ctx)},
	}
	return nemesis.IDs(c), events
}
