package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAUsersFaultKeepsItsNameInACommandLine(t *testing.T) {
	stored := []string{"coup", "soak", "--faults", "island"}
	require.Equal(t, stored, argumentsOf("coup.toml", stored))
	require.Equal(t, "isolated-removal", argumentsOf("", stored)[3])
}

func TestFaultNameKeepsWhatSurroundsTheName(t *testing.T) {
	for stored, want := range map[string]string{
		"island": "isolated-removal", "-rest": "-corruption", "rehang:3": "switch-upstream:3",
		"strangers@fsync=2": "unknown-members@fsync=2", "islands": "islands", "kill@island": "kill@island",
	} {
		require.Equal(t, want, currentFaultName(stored))
	}
}

func TestAUsersFaultKeepsItsName(t *testing.T) {
	require.Equal(t, "island:2", currentFaultName("island:2", "island"))
	require.Equal(t, "island", currentFaultNameOf("mine.toml", "island"))
	require.Equal(t, "rest", currentFaultNameOf("mine.toml", "rest"))
}

func TestStoredCommandLinesGetTodaysSpellings(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("f.toml", []byte(`faults = ["island", "kill=leader"]`), 0o644))
	for _, c := range [][2]string{
		{"coup soak --max-reign 5s --json --Raftnode=x", "coup soak --max-leadership 5s --json --binary=x"},
		{"run --faults=island,-rest,pause=leader:2", "run --faults=isolated-removal,-corruption,pause-leader:2"},
		{"run --faults 'island,kill=leader'", "run --faults 'isolated-removal,kill-leader'"},
		{"run --faults kill=leaders,reboot=leader", ""},
		{"run --faults island --system mine.toml --node-flag abdicate", ""},
		{"run --recipe concurrent-reconfiguration", "run --recipe joint-reconfig"},
		{"run --node-flag --at-max-reign --node-flag=abdicate", "run --node-flag --at-max-leader-ticks --node-flag=step-down"},
		{"run --node-flag --out", ""},
		{"run --consistency stale-read=5s,Read_My_Writes", "run --consistency stale-reads=5s,read-your-writes"},
		{"coup bisect --jobs 2 --out f", "coup bisect --workers 2 --output f"},
		{"coup mutants --jobs 2", ""},
		{"soak --faults-file f.toml", "soak --faults isolated-removal,kill-leader"},
		{"soak --faults-file gone.toml", ""},
		{"soak --faults-file f.toml --endpoints redis://a.test", ""},
	} {
		stored, want := c[0], c[1]
		if want == "" {
			want = stored
		}
		words := strings.Fields(stored)
		require.Equal(t, strings.Fields(want), currentArguments(words))
		require.Equal(t, strings.Fields(stored), words, "the argument was changed")
		require.Equal(t, want, currentShellLine(want))
	}
}

func TestStoredOptionsGetTodaysSpellings(t *testing.T) {
	converted := currentOptions([]byte(`{"seed":18446744073709551615,"faults":["island:2","kill=leader"],
		"schedule":[{"fault":"island"}],"earlier_turns":{"rehang":1},"node_flags":["--at-max-reign=abdicate"],
		"consistency":"linearizability","max_reign_ns":1,"repeat":"coup soak --max-reign 1s"}`))
	require.JSONEq(t, `{"seed":18446744073709551615,"faults":["isolated-removal:2","kill=leader"],
		"schedule":[{"fault":"isolated-removal"}],"earlier_turns":{"switch-upstream":1},
		"node_flags":["--at-max-leader-ticks=step-down"],"consistency":"linearizable","max_leadership_ns":1,
		"repeat":"coup soak --max-leadership 1s"}`, string(converted))
	require.Contains(t, string(converted), "18446744073709551615")
	for _, same := range []string{`{"system": "mine.toml", "faults": ["island"]}`, "null", "[", ""} {
		require.Equal(t, same, string(currentOptions([]byte(same))))
	}
}

func TestAMinimizedScenarioGetsTodaysWords(t *testing.T) {
	require.Equal(t, "cluster of 3 with atMaxLeaderTicks step-down\nput abdicate 1\n",
		Scenario("cluster of 3 with atMaxReign abdicate\nput abdicate 1\n"))
}

func TestARunIsCheckedAgainstTodaysTerms(t *testing.T) {
	var info struct{ Check struct{ Consistency string } }
	stored := `{"schema":1,"record_version":2,"check":{"consistency":"stale-read=5s"}}`
	require.NoError(t, DecodeRunInfo(filepath.Join(t.TempDir(), "run.json"), []byte(stored), &info))
	require.Equal(t, "stale-reads=5s", info.Check.Consistency)
}
