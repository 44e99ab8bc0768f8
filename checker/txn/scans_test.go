package txn

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a phantom that goes undetected, and one that is reported at a level that allows it.
func TestPhantoms(t *testing.T) {
	scan := func(found ...history.Value) history.Value {
		return history.ListOf(history.Text("scan"), history.Text("k7/"), history.ListOf(found...))
	}
	put := func(key string, value int) history.Value {
		return history.ListOf(history.Text("append"), history.Text(key), history.Int(value))
	}
	one := history.ListOf(history.Text("k7/1"), history.ListOf(history.Int(1)))
	for _, test := range []struct {
		name     string
		txns     [][]history.Value
		found    []string
		holds    map[string]bool
		reported string
	}{
		{"both see what the other put in", [][]history.Value{{scan(), put("k7/1", 1)}, {scan(one), put("k7/2", 2)}}, nil, nil, ""},
		{"neither does", [][]history.Value{{scan(), put("k7/1", 1)}, {scan(), put("k7/2", 2)}}, []string{"G2"},
			map[string]bool{"snapshot-isolation": true, "repeatable-read": true, "serializable": false},
			"T1 came before T2: a scan of T1 did not find k7/2, where T2 wrote 2."},
		{"it is there, and then another", [][]history.Value{{put("k7/1", 1)}, {scan(), scan(one)}}, []string{"phantom"},
			map[string]bool{"read-committed": true, "snapshot-isolation": false, "repeatable-read": true, "serializable": false},
			"scan k7/…"},
		{"one of two that came together", [][]history.Value{{put("k7/1", 1), put("k7/2", 2)}, {scan(one)}}, []string{"phantom"},
			map[string]bool{"read-committed": true, "read-atomic": false, "repeatable-read": true, "serializable": false},
			"T1 came before T2: T2 read 1 in k7/1, which T1 wrote."},
		{"other keys do not matter", [][]history.Value{{scan(), put("k70", 1)}, {scan(), put("k8/1", 2)}}, nil, nil, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := New()
			for i, ops := range test.txns {
				did := history.ListOf(ops...)
				op := history.Op{F: history.Txn, Process: i, Outcome: history.OK, Return: time.Second, In: did, Out: did}
				require.NoError(t, h.Add(&op))
			}
			result := h.Check()
			var names []string
			for _, a := range result.Anomalies {
				names = append(names, a.Name)
				require.Contains(t, strings.Join(a.Story, "\n"), test.reported)
			}
			require.Equal(t, test.found, names)
			for name, holds := range test.holds {
				level, err := FindLevel(name)
				require.NoError(t, err)
				require.Equal(t, holds, level.Holds(result.Anomalies), name)
			}
		})
	}
}
