package model

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/history"
)

var namedProcess = regexp.MustCompile(`[Pp]rocess (\d+)`)

// A violation cites reads by their process. It must remain a contradiction, by the model's definition, if all reads
// that it does not cite are removed. Catches a sentence that accuses a correct read.
func TestPrintedViolationsAreContradictions(t *testing.T) {
	for _, c := range modelCases() {
		t.Run(c.model, func(t *testing.T) {
			random, proofs := rand.New(rand.NewPCG(5, 7)), 0
			for range histories(2000) {
				ops := c.generate(random)
				j := objectCheck{key: "o", ops: hist.Pointers(ops)}
				c.algorithm(&j)
				for _, violation := range j.violations {
					proofs++
					cited := map[int]bool{}
					for _, found := range namedProcess.FindAllStringSubmatch(violation.text, -1) {
						process, _ := strconv.Atoi(found[1])
						cited[process] = true
					}
					all := strings.Contains(violation.text, "no ordering of the earlier operations")
					if strings.HasPrefix(violation.text, "The reads of") {
						all, violation.At = true, history.Never
					}
					proof := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
						return !hist.IsChange(&op) && !cited[op.Process] && !(all && op.Invoke <= violation.At)
					})
					require.False(t, c.reference(proof), "%q is no contradiction in %v", violation.text, ops)
				}
			}
			require.Greater(t, proofs, histories(2000)/50)
		})
	}
}
