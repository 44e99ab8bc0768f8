package rules

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/txn"
	"coup/history"
)

// Catches an example that shows the wrong anomaly, and an anomaly without an example.
func TestExamplesShowTheirAnomaly(t *testing.T) {
	for _, r := range All() {
		if r.Kind != Anomaly {
			continue
		}
		h := txn.New()
		for i, line := range r.Example() {
			who, line, _ := strings.Cut(line, ": ")
			line, failed := strings.CutSuffix(line, "; it failed")
			op := history.Op{F: history.Txn, Process: i, Return: time.Second, Outcome: history.OK}
			if strings.HasSuffix(who, " 5 s later") {
				op.Invoke, op.Return, h.Settled = 5500*time.Millisecond, 6*time.Second, 5*time.Second
			}
			if failed {
				op.Outcome = history.Fail
			}
			op.In = operations(t, line)
			require.NoError(t, h.Add(&op))
		}
		var found []string
		for _, a := range h.Check().Anomalies {
			found = append(found, a.Name)
		}
		require.Contains(t, found, r.Name)
		require.LessOrEqual(t, len(r.Example()), 4)
	}
}

func operations(t *testing.T, line string) history.Value {
	var all []history.Value
	for text := range strings.SplitSeq(line, ", ") {
		words := strings.Fields(text)
		if words[0] == "append" {
			n, err := strconv.Atoi(words[1])
			require.NoError(t, err)
			all = append(all, history.ListOf(history.Text("append"), history.Text(words[3]), history.Int(n)))
			continue
		}
		var held []history.Value
		_, list, _ := strings.Cut(text, " = ")
		if words[0] == "scan" {
			for key := range strings.FieldsSeq(strings.Trim(list, "[]")) {
				held = append(held, history.ListOf(history.Text(key), history.ListOf(history.Int(1))))
			}
			begins := history.Text(strings.TrimSuffix(words[1], "…"))
			all = append(all, history.ListOf(history.Text("scan"), begins, history.ListOf(held...)))
			continue
		}
		for word := range strings.FieldsSeq(strings.Trim(list, "[]")) {
			n, err := strconv.Atoi(word)
			require.NoError(t, err)
			held = append(held, history.Int(n))
		}
		all = append(all, history.ListOf(history.Text("r"), history.Text(words[1]), history.ListOf(held...)))
	}
	return history.ListOf(all...)
}
