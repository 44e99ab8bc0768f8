package register

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a drift bound that does not match the point where leases become unsafe, clock errors that are checked
// separately although their sum exceeds it, and an interval that ends before the last lease does.
func TestWhenClocksGoBeyondTheBound(t *testing.T) {
	bound := LeaseBound{Drift: 10, Patience: 450 * time.Millisecond}
	slow, little, fast := record.Clock{Node: "n1", Rate: 0.1, Jump: 0}, record.Clock{Node: "n1", Rate: 0.95, Jump: 0},
		record.Clock{Node: "n2", Rate: 1.08, Jump: 0}
	for _, c := range []struct {
		name   string
		faults []record.Fault
		want   []record.Span
	}{
		{"no clock", []record.Fault{fault("split", 1000, 2000)}, nil},
		{"slow", []record.Fault{slowed(1000, 2000, slow)}, []record.Span{{From: at(1000), To: at(2550)}}},
		{"slow, but not much", []record.Fault{slowed(1000, 2000, little)}, nil},
		{"just at the bound", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 0.9, Jump: 0})}, nil},
		{"just beyond", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 0.899, Jump: 0})},
			[]record.Span{{From: at(1000), To: at(2550)}}},
		{"one slow, one fast", []record.Fault{slowed(1000, 2000, little), slowed(1500, 2500, fast)},
			[]record.Span{{From: at(1000), To: at(3050)}}},
		{"one after the other's lease", []record.Fault{slowed(1000, 2000, little), slowed(2560, 3000, fast)}, nil},
		{"one before that", []record.Fault{slowed(1000, 2000, little), slowed(2540, 3000, fast)},
			[]record.Span{{From: at(1000), To: at(3550)}}},
		{"fast", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 4, Jump: 0})},
			[]record.Span{{From: at(1000), To: at(2550)}}},
		{"a small jump", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 1, Jump: at(45)})}, nil},
		{"a larger one", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 1, Jump: at(46)})},
			[]record.Span{{From: at(1000), To: at(2550)}}},
		{"a small jump at a rate", []record.Fault{slowed(1000, 2000, record.Clock{Node: "n1", Rate: 0.95, Jump: at(45)})},
			[]record.Span{{From: at(1000), To: at(2550)}}},
		{"never healed", []record.Fault{{Begun: at(1000), From: at(1100), To: record.Never, Cleared: record.Never,
			Attempt: record.Installed,
			Clocks:  []record.Clock{slow}}}, []record.Span{{From: at(1000), To: record.Never}}},
		{"not proven", []record.Fault{{Begun: at(1000), From: at(1100), To: record.Never, Cleared: record.Never,
			Attempt: record.Indeterminate,
			Clocks:  []record.Clock{slow}}}, []record.Span{{From: at(1000), To: record.Never}}},
		{"skipped", []record.Fault{{Begun: at(1000), Attempt: record.Skipped, Clocks: []record.Clock{slow}}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			var spans []record.Span
			for _, e := range bound.beyond(c.faults) {
				spans = append(spans, e.Span)
				require.NotEmpty(t, e.Why)
			}
			require.Equal(t, c.want, spans)
		})
	}
}
