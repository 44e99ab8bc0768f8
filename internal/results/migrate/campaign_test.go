package migrate

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func converted(t *testing.T, f Format, stored string) string {
	t.Helper()
	var text json.RawMessage
	require.NoError(t, json.Unmarshal([]byte(stored), f.Into(&text)))
	return string(text)
}

func TestAnUnknownVersionOfACampaignFileIsAnError(t *testing.T) {
	for _, f := range []Format{Batch, Shard, Sweep, Clusters, ReplayOrigin, EndpointClaim, SoakCourse, SoakRecords(),
		SoakPast(""), Control(nil), Minimized(t.TempDir()), SimulatedTest(t.TempDir())} {
		err := json.Unmarshal([]byte(`{"schema": 99, "version": 99}`), f.Into(new(any)))
		require.ErrorContains(t, err, "upgrade coup")
	}
}

func TestABatchGetsTodaysSpellings(t *testing.T) {
	require.JSONEq(t, `{"schema": 2, "cells": [
		{"command": ["run", "--binary=a", "--faults=isolated-removal"], "record": {"injected": ["switch-upstream"]}},
		{"command": ["run", "--system=own.toml", "--faults=island"], "record": {"injected": ["island"]}}]}`,
		converted(t, Batch, `{"schema": 1, "cells": [
		{"command": ["run", "--raftnode=a", "--faults=island"], "record": {"injected": ["rehang"]}},
		{"command": ["run", "--system=own.toml", "--faults=island"], "record": {"injected": ["island"]}}]}`))
	const current = `{"schema": 2, "cells": [{"command": ["run", "--faults=island"]}]}`
	require.Equal(t, current, converted(t, Batch, current), "it is the user's own fault")
}

func TestASweepKeepsItsSeedsExactly(t *testing.T) {
	require.Equal(t,
		`{"complete":true,"faults":{"unknown-members":2},"first":18446744073709551615,"schema":2,"verdict":"pass"}`,
		converted(t, Sweep, `{"schema":1,"verdict":"pass","first":18446744073709551615,"faults":{"strangers":2}}`))
}

func TestTheLinesOfASoakShareItsSystem(t *testing.T) {
	for system, want := range map[string]string{"": "isolated-removal", "own.toml": "island"} {
		records := SoakRecords()
		require.Contains(t, converted(t, records, `{"schema": 2, "begun": {"info": {"schema": 1,
			"command": ["coup", "soak", "--max-reign", "5s"], "options": {"system": "`+system+`"}}}}`), "--max-leadership")
		require.JSONEq(t, `{"schema": 3, "window": {"plan": [{"fault": "`+want+`"}]}}`,
			converted(t, records, `{"schema": 2, "window": {"plan": [{"fault": "island"}]}}`))
	}
}

func TestTheReasonsOfASoakGetTheirFacts(t *testing.T) {
	require.Contains(t, converted(t, SoakRecords(), `{"schema": 1, "ended": {"reasons": [
		{"verdict": "violation", "checker": "processes", "text": "n1 exited."}]}}`), `"anomaly"`)
	require.Contains(t, converted(t, SoakRecords(), `{"schema": 2, "window": {"report": {"distinct_failures": [
		{"suspects": [{"id": -1}]}]}}}`), `"first_start":true`)
}

func TestTheRecordOfFailuresKeepsItsCountsAndSettings(t *testing.T) {
	require.JSONEq(t, `{"name": "raftnode", "latest_round": "", "turns": {"joint-reconfig": 3},
		"passed": [{"settings": ["--node-flag=[--at-max-leader-ticks,step-down]", "--binary"]}]}`,
		string(FailureRecordElement(2, []byte(`{"name": "raftnode", "latest_round": "", "turns": {"administrators": 3},
		"passed": [{"settings": ["--node-flag=[--at-max-reign,abdicate]", "--binary"]}]}`))))
	const own = `{"name": "store", "latest_round": "", "turns": {"administrators": 3}}`
	require.JSONEq(t, own, string(FailureRecordElement(2, []byte(own))))
	require.False(t, json.Valid(FailureRecord([]byte(`[{"command": ["run"]}, {"comm`), time.Now(), 9)), "it is damaged")
}
