package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

func TestAnEntryMayNameAFaultByItsFormerName(t *testing.T) {
	f := checker.Failure{Signature: "crash: the index is corrupt", Cause: "superseded-snapshot"}
	for cause, want := range map[string]bool{"outdate-snapshot": true, "outdate-...": true, f.Cause: true, "island": false} {
		entry := checker.KnownFailure{Signature: f.Signature, Causes: []string{cause}, Strict: true}
		require.Equal(t, want, Matches(entry, f), cause)
	}
}
