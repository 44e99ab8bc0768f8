package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestTheScopeSaysWhatWasChecked(t *testing.T) {
	window := &record.Scope{Keys: 5, PorcupineKeys: 4, LinearizableOps: 600, Leaders: 3, MembershipChanges: 1}
	require.Contains(t, ScopeLines(window.Merge(window), true), ScopeLine{Label: "checked",
		Text: "1,200 operations linearizable on 10 keys, 8 with Porcupine, through 6 leaders and 2 membership changes"})
	failed := &record.Scope{Keys: 1, SuspectKeys: 1}
	require.Contains(t, checkedOf(window.Merge(failed))[0], "600 operations linearizable on 5 of 6 keys")
}
