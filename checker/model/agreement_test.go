package model

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/register"
	"coup/history"
)

// A reference pairs a model's checker with its definition, and with a generator of random histories.
type reference struct {
	model  string
	judge  func(*judgement)
	plain  func([]history.Op) bool
	draw   func(*rand.Rand) []history.Op
	unsure int // percent of the histories that the checker may leave undecided
}

func references() []reference {
	return []reference{
		{"set", judgeSet, plainSet.Explains, drawn(drawSet), 0},
		{"log", judgeLog, plainLog.Explains, drawn(drawLog), 1},
		{"queue", judgeQueue, plainQueue.Explains, drawn(drawQueue), 3},
		{"counter", judgeCounter, plainCounter.Explains, drawn(drawCounter), 0},
		{"lock", func(j *judgement) { j.judgeLock(nil) }, plainLock(false), drawn(drawLock(false)), 0},
		{"tokens", func(j *judgement) { j.judgeLock(nil) }, plainLock(true), having(drawn(drawLock(true)), gaveToken), 0},
		{"ids", judgeIDs, plainIDs.Explains, drawn(drawIDs), 0},
		{"ephemeral", func(j *judgement) { j.judgeEphemeral(nil) }, plainEphemeral.Explains, drawn(drawEphemeral), 0},
		{"watch", judgeWatch, plainWatch, drawnWatch, 1},
		{"text", bySearch("text"), plainText.Explains, drawn(drawText), 0},
		{"registers", bySearch("registers"), plainRegisters.Explains, drawn(drawRegisters), 0},
		{"bank", judgeBank, plainBank, having(drawn(drawBank), readAll), 0},
		{"transfers", judgeBank, plainTransfers, drawnTransfers, 0},
	}
}

// Catches a fast checker that rejects a history which the model's definition allows, or accepts one which it forbids.
// The checker runs without the help of a search. Where a search is available too, it must also agree.
func TestModelsAgreeWithPlainJudges(t *testing.T) {
	rows := references()
	named := map[string]bool{Register: true, Transactions: true} // these have their own tests
	for _, c := range rows {
		named[c.model] = true
	}
	for _, m := range models {
		require.True(t, named[m.Name], "%s has no row here", m.Name)
	}
	for _, c := range rows {
		t.Run(c.model, func(t *testing.T) {
			count := histories(10_000)
			random := rand.New(rand.NewPCG(uint64(count), 7))
			good, bad, unsure := 0, 0, 0
			passed, accused := 0, 0
			for i := range count {
				ops := c.draw(random)
				j := judgement{key: "o", ops: hist.Pointers(ops)}
				c.judge(&j)
				want := c.plain(ops)
				if spec, known := specifications[c.model]; known && i%10 == 0 {
					outcome, _ := spec.Search(t.Context(), effective(j.copies()), register.CrossCheckBudget())
					require.Equal(t, want, outcome == register.Linearizable, "the searches disagree on %v", ops)
				}
				if want {
					good++
				} else {
					bad++
				}
				switch {
				case j.unsure != "":
					unsure++
				case want && len(j.broken) > 0:
					if accused++; accused < 4 {
						t.Errorf("accused of %s: %v", j.broken[0].text, ops)
					}
				case !want && len(j.broken) == 0:
					if passed++; passed < 4 {
						t.Errorf("passed: %v", ops)
					}
				}
			}
			t.Log(good, bad, "unsure", unsure, "passed", passed, "accused", accused)
			if testing.Short() {
				return // the remaining checks need many histories
			}
			require.Greater(t, bad, count/20)
			require.Greater(t, good, count/4)
			require.LessOrEqual(t, unsure, count*c.unsure/100)
		})
	}
}

func bySearch(model string) func(*judgement) {
	return func(j *judgement) { j.bySearch(specifications[model]) }
}

func judgeBank(j *judgement) {
	finding := Bank(j.copies())
	for i, broken := range finding.Broken {
		j.broken = append(j.broken, accusation{finding.At[i], broken})
	}
	j.unsure = strings.Join(finding.Unknown, " ")
}
