package cost

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

// Catches a generated history that is not linearizable or lacks the intended shape, which would make the benchmark
// measure something else.
func TestRecordingsAreLinearizable(t *testing.T) {
	for _, r := range []Recording{{Ops: 2000, Clients: 10, Keys: 1}, {Ops: 2000, Clients: 100, Keys: 3, Unknown: 0.1},
		{Ops: 2000, Clients: 10, Keys: 1, Silent: true}} {
		var text bytes.Buffer
		require.NoError(t, r.Write(&text))
		events, torn, err := history.Decode(&text)
		require.NoError(t, err)
		require.False(t, torn)
		ops, err := history.Ops(events)
		require.NoError(t, err)
		require.Equal(t, r.Keys, checker.Linearizability(t.Context(), record.Evidence{Ops: ops}, checker.Options{}).OK)
		lost := 0
		for _, e := range events {
			if e.Type == history.Info {
				lost++
			}
		}
		require.InDelta(t, r.Unknown, float64(lost)/float64(r.Ops), 0.03)
	}
}

// Catches a page that hides that Porcupine gave up, and a chart that is not valid SVG.
func TestTableAndChart(t *testing.T) {
	second := Usage{Took: time.Second, Processor: time.Second, Memory: 50 << 20}
	rows := []Row{
		{Recordings[0], second, &Usage{Processor: 5 * time.Second}},
		{Recordings[1], second, &Usage{Processor: 20 * time.Second, GaveUp: true}},
		{Recordings[2], second, nil},
	}
	table, _ := Tables(rows)
	require.Equal(t, []string{"10,000", "10", "1", "0 %", "the value", "1.0s", "1.0s", "50 MiB", "5.0s", "5"},
		table[1])
	require.Equal(t, []string{"gave up after 20.0s", "over 20"}, table[2][8:])
	require.Equal(t, []string{"not tried", ""}, table[3][8:])

	chart := Chart(rows)
	require.Contains(t, chart, "Porcupine gives up, 0 % unknown")
	for d := xml.NewDecoder(strings.NewReader(chart)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else {
			require.NoError(t, err)
		}
	}
}
