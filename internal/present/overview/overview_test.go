package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/campaign/ledger"
)

func TestFactsNameCommitsAndStayText(t *testing.T) {
	e := &ledger.Entry{Samples: []checker.Failure{{Signature: "outage", Known: "link\x1b[2J"}},
		LastGood: &ledger.Moment{At: time.Unix(1, 0), Build: ledger.Build{Commit: "abc+12"}}}
	page, err := Of(&ledger.Record{Entries: []*ledger.Entry{e}}, View{}).HTML()
	require.NoError(t, err)
	require.Contains(t, string(page), "commit abc with uncommitted changes")
	require.NotContains(t, string(page), "\x1b")
}
