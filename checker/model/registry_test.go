package model

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches an operation that no model judges, and one of a model of its own that would be judged as a register: a false
// violation.
func TestEachOperationIsJudgedByAModelThatKnowsIt(t *testing.T) {
	for _, o := range history.Operations() {
		require.True(t, slices.ContainsFunc(models,
			func(m Model) bool { return CanJudge(m.Name, []history.Op{{F: o.F}}) == nil }),
			"no row of models in model_registry.go has %s", o.F)
		ops := []history.Op{{F: o.F}}
		require.NoError(t, CanJudge(guess(ops), ops))
	}
}
