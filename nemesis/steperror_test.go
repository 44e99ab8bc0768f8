package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An upgrade that cannot be rolled back is not a failed step, in the current wording or in that of older runs.
func TestStepErrorOmitsWhyAnUpgradeWasNotRolledBack(t *testing.T) {
	require.Empty(t, Outcome{Result: ResultHealed, Reason: "any wording", FailedStep: new("")}.StepError())
	for _, note := range []string{noRollback, "there is no way back, so all nodes stay with the second program: "} {
		require.Empty(t, Outcome{Result: ResultHealed, Reason: note + "new format"}.StepError())
		require.Equal(t, "timeout", Outcome{Result: ResultHealed, Reason: "timeout; " + note + "new format"}.StepError())
	}
}
