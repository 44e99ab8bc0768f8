package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a user who is sent to look for a bug of the system when the client is wrong, and one who is sent to the
// client although a fault had been in force, or although coup's own client asked.
func TestAViolationBeforeTheFirstFaultPointsAtTheClient(t *testing.T) {
	for name, c := range map[string]struct {
		ms       int
		client   string
		no       bool // fault
		suspects bool
	}{
		"before the first fault": {2000, "the client program", false, true},
		"of coup's own client":   {2000, "", false, false},
		"after the first fault":  {20_000, "the client program", false, false},
		"without any fault":      {20_000, "the client program", true, true},
	} {
		t.Run(name, func(t *testing.T) {
			e := sound()
			for i, key := range []string{"late", "early"} {
				ms := c.ms + 1000 - 1000*i
				for _, op := range []history.Op{write(90+i, ms, ms+1, -5), write(90+i, ms+10, ms+11, -6),
					read(90+i, ms+20, ms+21, -5)} {
					e.Ops = append(e.Ops, on(op, key))
				}
				e.Ops = append(e.Ops, on(read(90+i, 61_500, 61_501, -6), key))
			}
			options := Options{Client: c.client, AllowNoFaults: c.no}
			if c.no {
				e.Faults, e.Plan = nil, nil
			}
			report := Check(t.Context(), e, options)
			require.Equal(t, Violation, report.Verdict)
			if !c.suspects {
				require.NotContains(t, report.Reasons[0].Text, "mistaken")
				return
			}
			require.Regexp(t,
				"^early is not linearizable.* no fault had been in force yet: most often the client program is mistaken",
				report.Reasons[0].Text)
		})
	}
}
