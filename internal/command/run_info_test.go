package command

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
	"coup/systems/file"
)

const minimalSystem = "start = ['a']\nclient = ['b']\n"

// plannedInfo returns the record of a run of ./coup.toml that has not started yet.
func plannedInfo(t *testing.T, text, faults string, nodes int) (info rundir.Info, warnings string) {
	require.NoError(t, os.WriteFile("coup.toml", []byte(minimalSystem+text), 0o644))
	system, err := file.Read("coup.toml")
	require.NoError(t, err)
	chosen, err := catalogue.Choose(faults, system.Faults()...)
	require.NoError(t, err)
	s := runner.Setup{Options: runner.Defaults(), System: system, Faults: chosen.Faults(), Version: "1.2.3"}
	s.Options.Nodes = nodes
	info, err = s.Info(time.Now())
	require.NoError(t, err)
	return info, strings.Join(record.Warnings(&info.Scope), "\n")
}

func TestASystemNamedCoupKeepsTheVersionOfCoup(t *testing.T) {
	t.Chdir(t.TempDir())
	info, _ := plannedInfo(t, "", "none", 1)
	require.Equal(t, "1.2.3", info.Versions["coup"])
	require.Contains(t, info.Versions, "system under test")
	require.Empty(t, info.System(), "the names of its test cases must not change")
}

func TestAQuorumThatTheRunCannotKeepGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		key   string
		nodes int
		warns bool
	}{{"keeps_quorum = true", 2, true}, {"keeps_quorum = true", 3, false}, {"effect.quorum = 'kept'", 1, false},
		{"effect = {quorum = 'kept', process = 'paused'}", 1, true}, {"", 1, false}} {
		_, warnings := plannedInfo(t, "[fault.a]\nbegin = ['a']\nproof = ['b']\n"+c.key, "a,kill-leader", c.nodes)
		require.Equal(t, c.warns, strings.Contains(warnings, "An outage during"), "%+v", c)
	}
}

func TestNoKeyOfTheNextVersionIsDroppedSilently(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("base.toml", []byte(minimalSystem+"broken = ['bad page']\nfailover = '2s'"), 0o644))
	require.NoError(t, os.WriteFile("next.toml",
		[]byte("like = 'base.toml'\nready = '1 min'\nconsistency = 'Linearizable'"), 0o644))
	info, warnings := plannedInfo(t, "broken = ['bad log']\nready = '60s'", "rolling-upgrade=next.toml", 3)
	require.Subset(t, info.Check.Processes.Patterns.Broken, []string{"bad log", "bad page"})
	require.Regexp(t, `^next.toml: failover has no effect.*$`, warnings)
}

func TestTheRulesOfASoakIncludeThoseOfItsUpgrade(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("coup.toml", []byte(minimalSystem), 0o644))
	system, err := file.Read("coup.toml")
	require.NoError(t, err)
	rules := func(next string, faults ...string) string {
		require.NoError(t, os.WriteFile("next.toml", []byte(minimalSystem+next), 0o644))
		f := testApp().newRunFlags()
		f.System, f.Options.System, f.Options.Faults = system, "coup.toml", faults
		return f.Origin(failurerecord.Subject{}).Rules
	}
	require.Equal(t, rules(""), rules("", "rolling-upgrade=next.toml"))
	require.NotEqual(t, rules(""), rules("broken = ['bad page']", "rolling-upgrade=next.toml"))
}
