package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/judge/exits"
)

func TestAFirstStartThatIsStarvedToItsEndIsInconclusive(t *testing.T) {
	const s = time.Second
	for want, starved := range map[record.Verdict]record.Span{
		record.Unavailable:  {From: 0, To: 8 * s},
		record.Inconclusive: {From: 22 * s, To: 30 * s},
	} {
		e := record.Evidence{Starved: []record.Span{starved}, Timeline: record.Timeline{End: 31 * s},
			Incidents: []record.Incident{{Kind: record.IncidentNotFormed, At: 30 * s,
				Hits: []record.CrashHit{{Node: "n1", Point: "after rename"}}}}}
		exits.Rules{}.Apply(&e)
		doubtStarvedStarts(&e)
		require.Equal(t, want, e.Findings[0].Verdict)
	}
}
