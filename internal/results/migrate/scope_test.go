package migrate

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestAVerdictWithoutDisruptionsGetsThoseThatItTimed(t *testing.T) {
	const impact = `"impact":[{"fault":"leader-exit","recovery_ns":2000000},{"fault":"kill-all","recovery_ns":9000000},
		{"fault":"kill-leader","recovery_ns":3000000}]`
	want := &record.Scope{Undercounted: true,
		Disruptions: &record.Disruptions{LeaderExits: 1, Failovers: map[int64]int{2: 1, 3: 1}}}
	decode := func(fields string) (r checker.Report) {
		text := []byte(`{"schema":1,"verdict":"pass",` + fields + `}`)
		require.NoError(t, DecodeVerdict(filepath.Join(t.TempDir(), "verdict.json"), text, &r))
		return r
	}
	r := decode(`"scope":{},` + impact)
	require.Equal(t, want, r.Scope)
	require.Len(t, r.Recovery, 4)
	require.False(t, decode(`"scope":{"disruptions":{}},`+impact).Scope.Undercounted)

	var line struct {
		Window struct{ Report checker.Report }
	}
	text := `{"schema":2,"window":{"report":{"verdict":"pass","scope":{},"recovery":[{"fault":"leader-exit","count":1}],` +
		impact + `}}}`
	require.NoError(t, json.Unmarshal([]byte(text), SoakRecords().Into(&line)))
	require.Equal(t, want, line.Window.Report.Scope)
}
