package model

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches an operation that no model checks, and one that has its own model but would be checked as a register
// operation, causing a false violation.
func TestEachOperationGetsAModelThatSupportsIt(t *testing.T) {
	for _, o := range history.Operations() {
		require.True(t, slices.ContainsFunc(Models(),
			func(m Model) bool { return CanCheck(m.Name, []history.Op{{F: o.F}}) == nil }),
			"no row of models in model_registry.go has %s", o.F)
		ops := []history.Op{{F: o.F}}
		require.NoError(t, CanCheck(guess(ops), ops))
	}
}
