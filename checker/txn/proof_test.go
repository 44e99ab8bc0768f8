package txn

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var citedIndex = regexp.MustCompile(`index (\d+)`)

// An explanation cites transactions by their index. It must remain a contradiction, by the definition of each level
// that forbids it, if the reads of all other transactions are removed. Catches one that omits its evidence.
func TestPrintedAnomaliesAreContradictions(t *testing.T) {
	proofs := 0
	for seed := range 3000 {
		registers := seed%2 == 1
		txns := randomTxns(rand.New(rand.NewPCG(uint64(seed), 11)), registers, false)
		h := New()
		for i, txn := range txns {
			op := txn.op(registers)
			op.Filed = int64(i + 1)
			require.NoError(t, h.Add(&op))
		}
		for _, a := range h.Check().Anomalies {
			story := strings.Join(append([]string{a.Text}, a.Story...), "\n")
			cited := map[int]bool{}
			for _, found := range citedIndex.FindAllStringSubmatch(story, -1) {
				index, _ := strconv.Atoi(found[1])
				cited[index-1] = true
			}
			proof := slices.Clone(txns)
			for i := range proof {
				if !cited[i] {
					proof[i].ops = slices.DeleteFunc(slices.Clone(proof[i].ops), func(op referenceOp) bool { return !op.write })
				}
			}
			for _, level := range levels {
				if level.Forbids(a) {
					p := referenceChecker{level: level.at, registers: registers, txns: proof}
					require.False(t, p.anyOrder(), "seed %d: %s allows %s:\n%s\n%+v", seed, level.Name, a.Name, story, txns)
				}
			}
			proofs++
		}
	}
	require.Greater(t, proofs, 1000)
}
