package regression

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/run/runner"
	"coup/nemesis/script"
)

// version1 must keep its meaning, because users have committed such files.
const version1 = `# A write was lost
#: version 1
#: signature lost write
#: failed 4 of 5 tries on build 5f0c1d2e3a4b at commit 0123456789ab+12ab34cd
#: system mystore
#: settings --duration=40s --node-flag=-a=1 --node-flag="-b=two \"words\"; #3" --nodes=3 --workload=set --lose-unsynced=xfs
crash all
wait 1s
`

func TestAFileIsReadAsItWasWritten(t *testing.T) {
	f, err := parse(version1)
	require.NoError(t, err)
	require.Equal(t, version1, f.String())
	require.Equal(t, runner.Regression{Title: "A write was lost", Signature: "lost write", Failed: 4, Tries: 5,
		Build: "5f0c1d2e3a4b", Commit: "0123456789ab+12ab34cd"}, f.Regression)
	require.Equal(t, 40*time.Second, f.Lasts())

	want := runner.Defaults()
	want.NodeFlags = []string{"-a=1", `-b=two "words"; #3`}
	want.Nodes, want.Workload, want.FileSystem = 3, "set", "xfs"
	got := runner.Defaults()
	require.NoError(t, f.Apply(&got))
	require.Equal(t, want, got)
}

func TestTheSettingsRecreateARun(t *testing.T) {
	crash, err := script.Parse("crash all")
	require.NoError(t, err)
	o := runner.Defaults()
	o.Environment, o.Seed, o.Mix, o.Bursts = "netns", 7, runner.FullMix, true
	require.Equal(t, []string{"--nodes=5", "--workload=registers", "--lose-unsynced=true"}, SettingsOf(o, crash).Flags())

	o.Bursts, o.LoseUnsynced, o.Sessions = false, false, true
	o.Rate, o.Concurrency, o.Keys, o.OpTimeout = 60, 4, 2, time.Second
	o.Workload, o.Mix, o.Reads, o.Consistency = "registers", runner.BasicMix, "lease", "linearizable"
	f, err := parse(File{Settings: SettingsOf(o, crash), Script: crash}.String())
	require.NoError(t, err)
	again := runner.Defaults()
	again.Environment, again.Seed = o.Environment, o.Seed
	require.NoError(t, f.Apply(&again))
	require.Equal(t, o, again)
}

func TestAMistakeIsReportedWithItsLine(t *testing.T) {
	const version = "#: version 1\n"
	for text, message := range map[string]string{
		"# Title\n#: signature x":                    "line 2: the header must begin with",
		"#: version 2":                               "line 1: version 2 needs a later release",
		"#: version one":                             `line 1: "one" is not a version`,
		version + "#: setings --nodes=3":             `line 2: the header has no key "setings"`,
		version + "#: system a\n#: system b":         "line 3: the header has two lines with system",
		version + "#: failed often":                  `line 2: cannot read "often"`,
		version + "#: failed 6 of 5 tries":           "line 2: there are more failures",
		version + "#: settings --nodes 3":            `line 2: cannot read "--nodes"`,
		version + `#: settings --node-flag="a`:       "line 2: cannot read",
		version + "#: settings --nodes=three":        `line 2: --nodes: cannot read "three"`,
		version + "#:\tsettings\t--nodes=two":        `line 2: --nodes: cannot read "two"`,
		version + "#: settings --nodes=0":            "line 2: --nodes: 0 is not a valid cluster size",
		version + "#: settings --workload=none":      "line 2: --workload",
		version + "#: settings --binary=/bin/sh":     "line 2: a script cannot set --binary",
		version + "#: settings --accept-risk=delete": "line 2: a script cannot set --accept-risk",
		version + "\ncrsh all":                       `line 3: there is no step "crsh"`,
	} {
		_, err := parse(text + "\ncrash all\n")
		require.ErrorContains(t, err, message, text)
	}
}

func TestADirectoryIsListedWhole(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		return filepath.Join(dir, name)
	}
	write("README.md", "Not a script")
	plain := write("a.script", "isolate leader\r\nwait 1m\r\n")
	write("b.script", version1)
	files, err := List(dir)
	require.NoError(t, err)
	require.Len(t, files, 2)
	require.Equal(t, 63*time.Second, files[0].Lasts())

	selected, err := Selected(Faults(plain))
	require.NoError(t, err)
	require.Equal(t, files[0], *selected)
	selected, err = Selected(Faults(plain) + ":2")
	require.NoError(t, err)
	require.Equal(t, files[0], *selected)
	selected, err = Selected("default," + Faults(plain))
	require.NoError(t, err)
	require.Nil(t, selected)

	bad := write("c.script", "wait\n")
	_, err = List(dir)
	require.ErrorContains(t, err, bad+": line 1")
}

func TestASuggestedPathStaysInTheDirectory(t *testing.T) {
	require.Regexp(t, `^coup-regressions/crash-a-b-[0-9a-f]{6}\.script$`, SuggestedPath("Crash: ../a, b", "crash all"))
	require.NotEqual(t, SuggestedPath("stale value", "crash all"), SuggestedPath("stale value", "crash leader"))
}
