package nemesis

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// machines is a cluster with one machine per node, whose disks can fill up.
type machines struct {
	*fake
	forbidden, lazy bool              // reboots are not allowed; reboots have no effect
	full            map[string]bool   // whether each node's disk is full
	expected        map[string]string // the expected exit message, by node
}

func (m *machines) Reboots() error {
	if m.forbidden {
		return errors.New("a login as root")
	}
	return nil
}

func (m *machines) Reboot(ctx context.Context, node string) error {
	if m.lazy {
		return nil
	}
	return m.Kill(ctx, node)
}

func (m *machines) ExpectExit(node, words string) { m.expected[node] = words }
func (m *machines) ExitLine(string) string        { return "" }

// Command stands in for the scripts of no-space. A node whose disk is full dies.
func (m *machines) Command(ctx context.Context, node string, command func(cluster.Launch) []string) (string, error) {
	words := command(cluster.Launch{Member: cluster.Member{ID: node}, Kept: "/run/kept"})
	switch {
	case words[3] != "/run":
		return "", errors.New("it is to act on the run's folder")
	case strings.Contains(words[2], "fallocate"):
		m.full[node] = true
		return "", m.Kill(ctx, node)
	case strings.Contains(words[2], "trial"):
		return map[bool]string{true: "no room", false: "room"}[m.full[node]], nil
	}
	delete(m.full, node)
	return "", nil
}

// Catches a reboot that counts as proven although the machine kept running, and a reboot where none is allowed.
func TestRebootsAreProven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := named("reboot")
		require.ErrorContains(t, f.Check(newFake(3)), "--env hosts")
		require.ErrorContains(t, f.Check(&machines{fake: newFake(3), forbidden: true}), "as root")
		for lazy, want := range map[bool]Result{false: ResultInstalled, true: ResultIndeterminate} {
			faults, err := Parse("reboot=leader")
			require.NoError(t, err)
			installed, outcome := faults[0].Install(t.Context(), &machines{fake: newFake(3), lazy: lazy},
				leaders{"n1"}, seeded(1))
			require.Equal(t, want, outcome.Result, outcome.Reason)
			require.Equal(t, !lazy, installed.Heal(t.Context()).Result == ResultHealed)
		}
	})
}

// Catches a node that stays dead after its disk has space again, and another node's exit that is attributed to the
// fault.
func TestANodeWithAFullDiskRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &machines{fake: newFake(3), full: map[string]bool{}, expected: map[string]string{}}
		installed, outcome := named("no-space").Install(t.Context(), c, leaders{"n1"}, seeded(1))
		require.Equal(t, ResultInstalled, outcome.Result, outcome.Reason)
		node := outcome.Targets[0]
		require.Equal(t, map[string]string{node: noSpaceText}, c.expected)
		require.Equal(t, ResultHealed, installed.Heal(t.Context()).Result)
		require.Empty(t, c.full)
		require.Equal(t, map[string]string{node: ""}, c.expected)
		state, err := c.Process(t.Context(), node)
		require.NoError(t, err)
		require.Equal(t, "running", state.State)
	})
}

// slowRestarts is a cluster in which a restart takes five seconds, as that of a container can on a busy machine.
type slowRestarts struct{ *fake }

func (s slowRestarts) Restart(ctx context.Context, node string) error {
	if !Pause(ctx, 5*time.Second) {
		return ctx.Err()
	}
	return s.fake.Restart(ctx, node)
}

// Catches a disk fault that can never be healed, because each restart is canceled before it has finished.
func TestANodeWithABrokenDiskMayRestartSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := slowRestarts{newFake(3)}
		require.NoError(t, c.Kill(t.Context(), "n1"))
		require.NoError(t, Broken{Executor: Executor{c}, Node: "n1"}.start(t.Context()))
	})
}
