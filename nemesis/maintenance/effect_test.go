package maintenance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTracesOfARefusalAreNoEffect(t *testing.T) {
	for line, refused := range map[string]bool{"ERR unknown command": true, "compaction skipped": true,
		`"POST /compact HTTP/1.1" 404 -`: true, "POST /compact 403": true, "compacted cache in 402 us": false} {
		require.Equal(t, refused, refusal.MatchString(line), line)
	}
	for name, logged := range map[string]bool{"write server.log": true, "write db/LOG": true,
		"write #.log": false, "write log": false, "rename next to raft.log": false} {
		require.Equal(t, logged, logWrite.MatchString(name), name)
	}
}
