package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/results/failurerecord"
)

func TestFactsNameCommitsAndStayText(t *testing.T) {
	e := &failurerecord.Entry{Samples: []checker.Failure{{Signature: "outage", Known: "link\x1b[2J"}},
		LastGood: &failurerecord.Moment{At: time.Unix(1, 0), Commit: "abc+12"}}
	page, err := Of(&failurerecord.Record{Entries: []*failurerecord.Entry{e}}, View{}).HTML()
	require.NoError(t, err)
	require.Contains(t, string(page), "commit abc with uncommitted changes")
	require.NotContains(t, string(page), "\x1b")
}
