package nemesis

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis/generator"
	"coup/nemesis/script"
)

func TestEveryFormOfStepHasAPrimitive(t *testing.T) {
	for _, form := range script.Forms {
		assert.NotNil(t, primitives[form].take, form)
	}
	assert.Len(t, primitives, len(script.Forms))
}

func TestNoRandomScriptDoesWhatTheUserHasExcluded(t *testing.T) {
	palette := func(list string) *generator.Palette {
		faults, err := Parse(list)
		require.NoError(t, err)
		faults = ScriptsOn(&failingDisk{Cluster: fakecluster.New(3)}, faults, nil, true, 1)
		return faults[slices.IndexFunc(faults, Fault.Combines)].player.palette
	}
	for excluded, form := range map[string]script.Form{"kill-node": script.Crash, "crash-point": script.CrashAt,
		"network": script.Isolate, "one-way": script.Drop, "pause-leader": script.Pause, "stall-point": script.StallAt} {
		assert.True(t, palette(Default).Has(form), excluded)
		assert.False(t, palette("default,-"+excluded).Has(form), excluded)
	}
	assert.True(t, palette(Default).KillsAny)
	assert.False(t, palette("default,-kill-all").KillsAny)
	assert.False(t, palette("default,-fail-fsync").FailsCalls)
}

// A stored run must replay although the file has changed or is gone.
func TestAScriptIsSpelledWithItsSteps(t *testing.T) {
	path := filepath.Join(t.TempDir(), "Mine.script")
	require.NoError(t, os.WriteFile(path, []byte("# title\ncrash leader as old\nwait 1s\n"), 0o644))
	faults, err := Parse("script=" + path + ":2")
	require.NoError(t, err)
	spelled := Spell(faults[0])
	require.Equal(t, "script=crash leader as old; wait 1s:2", spelled)

	require.NoError(t, os.Remove(path))
	again, err := Parse(spelled)
	require.NoError(t, err)
	require.Equal(t, faults[0].Script(), again[0].Script())
	require.Equal(t, "wait 1s", again[0].As(Planned{Script: "wait 1s"}).Script().String())
}

func TestTheManualShowsTheExampleScripts(t *testing.T) {
	page, err := os.ReadFile("../docs/guides/scripts.md")
	require.NoError(t, err)
	paths, err := filepath.Glob("../examples/scripts/*.script")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		_, err := script.Load(path)
		require.NoError(t, err)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Contains(t, string(page), string(text))
	}
}

func TestCleanMajority(t *testing.T) {
	nodes := []string{"a", "b", "c", "d", "e"}
	for name, test := range map[string]struct {
		running []string
		cut     []cluster.Link
		want    []string
	}{
		"whole":               {nodes, nil, nodes},
		"minority apart":      {nodes, Between(nodes[:2], nodes[2:]), nodes[2:]},
		"minority down":       {nodes[:3], Between(nodes[3:], nodes[:1]), nodes[:3]},
		"too few run":         {nodes[:2], nil, nil},
		"one down, two apart": {nodes[:4], Between(nodes[:2], nodes[2:]), nil},
		"bridge":              {nodes, Between(nodes[:2], nodes[3:]), nil},
		"one way":             {nodes, towards(nodes[1:], nodes[:1]), nil},
	} {
		assert.Equal(t, test.want, cleanMajority(test.running, test.cut, len(nodes)), name)
	}
}

// Users copy these steps, and bisect plays them.
func TestTheStepsOfBuiltInFaultsAreShortScripts(t *testing.T) {
	scripts := Where(func(f Fault) bool { return f.Steps != nil })
	require.NotEmpty(t, scripts)
	for _, f := range scripts {
		_, err := script.Parse(strings.Join(f.Steps, "\n"))
		assert.NoError(t, err, f.Name)
		assert.LessOrEqual(t, len(f.Steps), 30, f.Name)
	}
}
