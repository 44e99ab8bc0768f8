package player_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/generator"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

func TestNoRandomScriptDoesWhatTheUserHasExcluded(t *testing.T) {
	palette := func(list string) *generator.Palette {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err)
		return player.PaletteOf(faults)
	}
	for excluded, form := range map[string]script.Form{"kill-node": script.Crash, "crash-point": script.CrashAt,
		"network": script.Isolate, "one-way": script.Drop, "pause-leader": script.Pause, "stall-point": script.StallAt} {
		assert.True(t, palette(catalogue.Default).Has(form), excluded)
		assert.False(t, palette("default,-"+excluded).Has(form), excluded)
	}
	assert.True(t, palette(catalogue.Default).KillsAny)
	assert.False(t, palette("default,-kill-all").KillsAny)
	assert.False(t, palette("default,-fail-fsync").FailsCalls)
}

// A stored run must replay although the file has changed or is gone.
func TestAScriptIsSpelledWithItsSteps(t *testing.T) {
	path := filepath.Join(t.TempDir(), "Mine.script")
	require.NoError(t, os.WriteFile(path, []byte("# title\ncrash leader as old\nwait 1s\n"), 0o644))
	faults, err := catalogue.Parse("script=" + path + ":2")
	require.NoError(t, err)
	spelled := catalogue.Spell(faults[0])
	require.Equal(t, "script=crash leader as old; wait 1s:2", spelled)

	require.NoError(t, os.Remove(path))
	again, err := catalogue.Parse(spelled)
	require.NoError(t, err)
	require.Equal(t, player.ScriptOf(faults[0]), player.ScriptOf(again[0]))
	require.Equal(t, "wait 1s", player.ScriptOf(catalogue.AsRecorded(again[0], nemesis.Planned{Script: "wait 1s"})).String())
}

func TestTheManualShowsTheExampleScripts(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/scripts.md")
	require.NoError(t, err)
	paths, err := filepath.Glob("../../examples/scripts/*.script")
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

// Users copy these steps, and bisect plays them.
func TestTheStepsOfBuiltInFaultsAreShortScripts(t *testing.T) {
	scripts := catalogue.Where(func(f nemesis.Fault) bool { return f.Steps != nil })
	require.NotEmpty(t, scripts)
	for _, f := range scripts {
		_, err := script.Parse(strings.Join(f.Steps, "\n"))
		assert.NoError(t, err, f.Name)
		assert.LessOrEqual(t, len(f.Steps), 30, f.Name)
	}
}
