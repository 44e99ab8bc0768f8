package migrate

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/nemesis"
)

func readEvents(t *testing.T, lines string) []nemesis.Event {
	stored, _, err := history.DecodeLines[Event](strings.NewReader(lines), "")
	require.NoError(t, err)
	return OpenRun(t.TempDir(), 2).Faults(stored)
}

func TestARoundWithoutActionsIsOpaque(t *testing.T) {
	events := readEvents(t, `{"phase":"heal","combination":{"requested":"lagging"}}
{"phase":"heal","combination":{"requested":"lagging","actions":[{}]}}
`)
	require.True(t, events[0].Opaque)
	require.False(t, events[1].Opaque)
}

func TestASteeredRoundKeepsItsSummary(t *testing.T) {
	c := readEvents(t, `{"phase":"heal","combination":{"requested":"lagging+in-compact","peak_ns":5,"removed":"n3",`+
		`"observed":[{"condition":"lagging","evidence":"n2 lagged"}],"actions":[`+
		`{"actor":"steering","install":{"fault":"combination","targets":["n3"],"effect":{"network":"intact"}}},`+
		`{"actor":"load","install":{"fault":"combination","effect":{"network":"intact"}}}]}}`+"\n")[0].Combination
	require.Equal(t, &nemesis.ActionSummary{Operation: "compact", Removed: "n3", Observed: []string{"n2 lagged"},
		ObservedAt: 5}, c.Summary)
	require.Equal(t, nemesis.RemoveMember, c.Actions[0].Name)
	require.True(t, c.Actions[0].Summarized)
	require.Equal(t, nemesis.StopClients, c.Actions[1].Name)
	require.False(t, c.Actions[1].Summarized)
	require.Contains(t, c.Script, "isolate victim; wait until 50 writes within 3s; run compact on victim")
}

func TestAStoredRoundBecomesAScript(t *testing.T) {
	var options struct {
		Faults   []string
		Schedule []nemesis.Planned
	}
	require.NoError(t, json.Unmarshal(currentOptions([]byte(`{"faults":["combination=lagging+restarted:2"],"schedule":[
		{"fault":"combination","round":{"steps":[
			{"kind":"partition","rank":1,"at_ns":100000000,"hold_ns":4000000000,"writes":500,
			 "crashes":[{"point":"rename snap/#.tmp to snap/#","mode":"torn"},{"point":"write wal","mode":"fail","skip":2}]},
			{"kind":"remove","rank":-1,"at_ns":300000000,"hold_ns":200000000}]}}]}`)), &options))
	require.Equal(t, []string{"combination:2"}, options.Faults)
	require.Equal(t, []string{"load burst", "choose follower as rank1", "at 100ms", "isolate rank1", "at 300ms",
		"remove leader as leader2", "at 500ms", "add leader2", "at 600ms", "wait until 500 writes within 4s",
		"at 1.1s", `crash rank1 at "rename snap/#.tmp to snap/#" mode torn`, `then crash at "write wal" mode fail skip 2`,
		"heal rank1", "wait until all caught up within 3s"}, options.Schedule[0].Steps().Lines())
}

func TestEveryKindOfStoredStepHasAScript(t *testing.T) {
	for kind := range strings.FieldsSeq("partition kill pause depose elect remove hold reset maintain load idle") {
		step := storedStep{Kind: kind, Rank: 1, Operation: "compact", Load: "lull", Audit: true, Restart: true}
		require.NotEmpty(t, scriptOf("", &storedRound{Steps: []storedStep{step}}), kind)
	}
}
