package nemesis_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/internal/judge/proof"
	"coup/nemesis"
)

// Catches a working fault that never counts as proven, because it records different evidence than it declares.
func TestEachFaultRecordsTheEvidenceItDeclares(t *testing.T) {
	for _, f := range nemesis.All() {
		t.Run(f.Name, func(t *testing.T) {
			for seed := range uint64(10) {
				synctest.Test(t, func(t *testing.T) {
					members, events := nemesis.TryOut(t.Context(), f, seed)
					require.Empty(t, proof.Examine(events, proof.Run{Members: members}),
						"the Evidence of %s says what a run records of it", f.Name)
				})
			}
		})
	}
}
