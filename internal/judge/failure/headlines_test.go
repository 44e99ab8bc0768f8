package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches a headline that enters the signature, which users have stored.
func TestAnInvariantIsHeadedByASentence(t *testing.T) {
	for text, title := range map[string]string{
		"I16: n2 served a read of k1 before a quorum had confirmed it, and without a lease.": "A leader served a read without confirming its quorum (I16)",
		"I16: n2 granted n3 a vote in term 4.":                                               "A node broke a rule that keeps reads from being stale (I16)",
	} {
		f := groupSentences([]record.Reason{{Verdict: record.Violation, Checker: checker.NameActions, Text: text,
			Anomaly: &record.Anomaly{Kind: record.AnomalyInvariant, Rule: "I16"}}}, Run{})[0]
		require.Equal(t, []string{title, "action logs: I16"}, []string{f.Title, f.Signature})
	}
	for rule, all := range breaches {
		require.Empty(t, all[len(all)-1].phrase, "%s needs a headline for every violation", rule)
	}
}

func TestAnEntryMatchesBothSpellingsOfACrashPoint(t *testing.T) {
	f := checker.Failure{Suspects: []checker.Suspect{{Text: "n1 lost power just after `truncate LOCK (old 1st)`."}}}
	require.Equal(t, "n1 lost power just after the first `truncate LOCK` since the node started.", SuspectText(f.Suspects[0]))
	require.True(t, hasLog(checker.KnownFailure{Log: `after .truncate LOCK \(old 1st\)`}, f))
	require.True(t, hasLog(checker.KnownFailure{Log: "the first .truncate LOCK"}, f))
}
