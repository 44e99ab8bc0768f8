package consistency

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

// Catches a loss in the previous window of a soak that is accepted although it breaks a rule for losses, and one that
// is rejected although it keeps them.
func TestLossesInThePreviousRun(t *testing.T) {
	const (
		first = "1 p0 x write 1; 2 p0 s add 1; 3 p0 x write 2; 8 p0 s add 2; 9 p0 x write 3; 20 p1 x read 3; 20 p1 s read [1 2]"
		early = "0-1 loss; 2 p0 y write 1; 9 p0 y read 1"
		late  = "1 p0 y write 1; 2-3 loss; 9 p0 y read 1"
	)
	total := record.Fault{Killed: []string{"n1"}, Effect: record.Effect{Files: faultspec.FilesUnsynced},
		Lost: "lost nothing", Begun: 6 * time.Second, From: 7 * time.Second}
	for _, c := range []struct {
		declaration, afterward, second, again string
		valid                                 bool
	}{
		{"failover-loss", "", early, "9 p1 x read 2; 9 p1 s read [1]", true},
		{"failover-loss", "", early, "9 p1 x read; 9 p1 s read []", true},
		{"failover-loss", "", late, "9 p1 x read 2; 9 p1 s read [1]", false},
		{"failover-loss", "; 21-22 loss", late, "9 p1 x read 2; 9 p1 s read [1]", true},
		{"failover-loss", "", early, "9 p1 x read 3; 9 p1 s read [1]", false},
		{"failover-loss", "", early, "9 p1 x read 1; 9 p1 s read [1 2]", false},
		{"failover-loss", "", early, "9 p1 x read 2; 9 p1 s read [2]", false},
		{"failover-loss", "", early, "9 p1 x read 7; 9 p1 s read [1]", false},
		{"failover-loss", "", early, "9 p1 x read 2; 9 p1 s read [1 7]", false},
		{"unsynced-loss", "", early, "9 p1 x read 2; 9 p1 s read [1]", true},
		{"unsynced-loss", "", early, "9 p1 x read; 9 p1 s read []", false},
		{"failover-loss=2s", "", early, "9 p1 x read 2; 9 p1 s read [1]", true},
		{"failover-loss=2s", "", early, "9 p1 x read 1; 9 p1 s read [1]", false},
		{"failover-loss=2s", "; 4-5 loss", early, "9 p1 x read 1; 9 p1 s read [1]", true},
	} {
		before, again := script(t, c.declaration, first+c.afterward), script(t, c.declaration, c.again)
		ops := slices.Concat(before.Registers, before.Sets)
		event := func(ops []history.Op) history.Event {
			op := ops[len(ops)-1]
			return history.Event{Type: history.OK, F: history.Read, Key: op.Key, Value: op.Out}
		}
		in := script(t, c.declaration, c.second)
		in.Looks = []record.Look{
			{Read: event(before.Registers), Again: event(again.Registers), Clock: time.Minute},
			{Read: event(before.Sets), Again: event(again.Sets), Clock: time.Minute}}
		Annotate([]*record.Stored{&in.Looks[0].Stored, &in.Looks[1].Stored},
			record.Evidence{Ops: ops, Timeline: record.Timeline{Final: 20 * time.Second},
				Faults: []record.Fault{total}, Observations: []record.Observation{{Node: "n1"}}}, before.Windows, 0)
		r := Check(t.Context(), in, parse(t, c.declaration))
		told := model.Durability(record.Evidence{Looks: r.Looks}).Told
		require.Equal(t, c.valid, len(told) == 0, "%+v: %v", c, told)
		if c.valid {
			require.NotContains(t, r.Measured.Held, heldNoLoss)
			require.GreaterOrEqual(t, r.Measured.LostWrites, 2)
		}
	}
}
