package model

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// A modelCase pairs a model's checker with its definition, and with a generator of random histories.
type modelCase struct {
	model     string
	algorithm func(*objectCheck)
	reference func([]history.Op) bool
	generate  func(*rand.Rand) []history.Op
	undecided int // percent of the histories that the checker may leave undecided
}

func modelCases() []modelCase {
	return []modelCase{
		{"set", checkSet, referenceSet.Explains, generator(generateSet), 0},
		{"log", checkLog, referenceLog.Explains, generator(generateLog), 1},
		{"queue", checkFIFO, referenceQueue.Explains, generator(generateQueue), 3},
		{"counter", checkCounter, referenceCounter.Explains, generator(generateCounter), 0},
		{"lock", func(j *objectCheck) { j.checkLock(nil, false) }, referenceLock(false),
			generator(generateLock(false)), 0},
		{"tokens", func(j *objectCheck) { j.checkLock(nil, false) }, referenceLock(true),
			having(generator(generateLock(true)), gaveToken), 0},
		{"ids", checkIDs, referenceIDs.Explains, generator(generateIDs), 0},
		{"ephemeral", func(j *objectCheck) { j.checkEphemeral(nil) }, referenceEphemeral.Explains, generator(generateEphemeral), 0},
		{"watch", checkWatch, referenceWatch, randomWatch, 1},
		{"text", bySearch("text"), referenceText.Explains, generator(generateText), 0},
		{"registers", bySearch("registers"), referenceRegisters.Explains, generator(generateRegisters), 0},
		{"bank", checkBankObject, referenceBank, having(generator(generateBank), readAll), 0},
		{"transfers", checkBankObject, referenceTransfers, randomTransfers, 0},
		{"mvcc", checkVersions(false), referenceMultiVersion(false), randomMultiVersion, 0},
		{"auto-compact", checkVersions(true), referenceMultiVersion(true), randomMultiVersion, 0},
		{"retention", checkTrimmed, referenceRetention, randomRetention, 0},
	}
}

// Catches a fast checker that rejects a history which the model's definition allows, or accepts one which it forbids.
// The checker runs without the help of a search. Where a search is available too, it must also agree.
func TestModelsAgreeWithReferenceCheckers(t *testing.T) {
	rows := modelCases()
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
			good, bad, undecided := 0, 0, 0
			passed, falseAlarms := 0, 0
			for i := range count {
				ops := c.generate(random)
				j := objectCheck{key: "o", ops: hist.Pointers(ops)}
				c.algorithm(&j)
				want := c.reference(ops)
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
				case j.undecided != "":
					undecided++
				case want && len(j.violations) > 0:
					if falseAlarms++; falseAlarms < 4 {
						t.Errorf("accused of %s: %v", j.violations[0].text, ops)
					}
				case !want && len(j.violations) == 0:
					if passed++; passed < 4 {
						t.Errorf("passed: %v", ops)
					}
				}
			}
			t.Log(good, bad, "unsure", undecided, "passed", passed, "accused", falseAlarms)
			if testing.Short() {
				return // the remaining checks need many histories
			}
			require.Greater(t, bad, count/20)
			require.Greater(t, good, count/4)
			require.LessOrEqual(t, undecided, count*c.undecided/100)
		})
	}
}

func bySearch(model string) func(*objectCheck) {
	return func(j *objectCheck) { j.bySearch(specifications[model]) }
}

// checkTrimmed takes the doubt about a gradual removal for an accusation, so the reference must reject that history.
func checkTrimmed(j *objectCheck) {
	if j.adopt(checkRetention(j.copies())); strings.Contains(j.undecided, gradualRemoval) {
		j.violations, j.undecided = []violation{{text: j.undecided}}, ""
	}
}

func checkBankObject(j *objectCheck) { j.adopt(bank(j.copies(), conditions{})) }

func checkVersions(automatic bool) func(*objectCheck) {
	return func(j *objectCheck) { j.adopt(checkMultiVersion(j.copies(), conditions{autoCompacts: automatic})) }
}

// adopt takes over the result of a checker of whole histories.
func (j *objectCheck) adopt(finding record.Finding) {
	for i, violations := range finding.Broken {
		j.violations = append(j.violations, violation{finding.Anomalies[i], violations})
	}
	if len(finding.Broken) == 0 {
		j.undecided = strings.Join(finding.Unknown, " ")
	}
}
