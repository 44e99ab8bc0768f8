package primitive_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// machines is a cluster with one machine per node, whose disks can fill up.
type machines struct {
	*fakecluster.Cluster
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
	words := command(cluster.Launch{ID: node, Kept: "/run/kept"})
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
		f := faulttest.Find("reboot")
		require.ErrorContains(t, f.Check(fakecluster.New(3)), "--env hosts")
		require.ErrorContains(t, f.Check(&machines{Cluster: fakecluster.New(3), forbidden: true}), "as root")
		for lazy, want := range map[bool]nemesis.Result{false: nemesis.ResultInstalled, true: nemesis.ResultIndeterminate} {
			faults, err := catalogue.Parse("reboot=leader")
			require.NoError(t, err)
			installed, outcome := faults[0].Install(t.Context(), &machines{Cluster: fakecluster.New(3), lazy: lazy},
				faulttest.Leaders{"n1"}, faulttest.Rand(1))
			require.Equal(t, want, outcome.Result, outcome.Reason)
			require.Equal(t, !lazy, installed.Heal(t.Context()).Result == nemesis.ResultHealed)
		}
	})
}

// Catches a node that stays dead after its disk has space again, and another node's exit that is attributed to the
// fault.
func TestANodeWithAFullDiskRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &machines{Cluster: fakecluster.New(3), full: map[string]bool{}, expected: map[string]string{}}
		installed, outcome := faulttest.Find("no-space").Install(t.Context(), c, faulttest.Leaders{"n1"}, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
		node := outcome.Targets[0]
		require.Equal(t, map[string]string{node: "no space left on device"}, c.expected)
		require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
		require.Empty(t, c.full)
		require.Equal(t, map[string]string{node: ""}, c.expected)
		state, err := c.Process(t.Context(), node)
		require.NoError(t, err)
		require.Equal(t, "running", state.State)
	})
}
