package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An upgrade that cannot be rolled back is not a failed step.
func TestStepErrorOmitsWhyAnUpgradeWasNotRolledBack(t *testing.T) {
	require.Empty(t, Outcome{Result: ResultHealed, Reason: "any wording", FailedStep: new("")}.StepError())
	require.Equal(t, "timeout", Outcome{Result: ResultHealed, Reason: "timeout"}.StepError())
}
