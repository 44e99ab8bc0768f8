//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/failpoint"
	"coup/raftnode/faultfs"
)

// withFailpoints is the flag that makes a node accept fault injection commands.
const withFailpoints = "--unsafe-fault-seams"

// breakPart injects or clears faults in a node's "disk" or "clock", and returns the resulting state of both.
func (n *node) breakPart(t testing.TB, part string, faults any) (r failpoint.Report) {
	t.Helper()
	body, err := json.Marshal(faults)
	require.NoError(t, err)
	return n.askFailpoints(t, http.MethodPut, "/"+part, body)
}

func (n *node) askFailpoints(t testing.TB, method, path string, body []byte) (r failpoint.Report) {
	t.Helper()
	request, err := http.NewRequest(method, "http://"+n.host+":4100"+failpoint.Prefix+path, bytes.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.NoError(t, json.NewDecoder(response.Body).Decode(&r))
	return r
}

// ended waits until the node exits on its own and returns its exit status.
func (n *node) ended(t testing.TB) *exec.ExitError {
	t.Helper()
	done := make(chan error, 1)
	process := n.process
	go func() { done <- process.Wait() }()
	select {
	case err := <-done:
		n.process = nil
		var exit *exec.ExitError
		require.ErrorAs(t, err, &exit)
		return exit
	case <-time.After(time.Minute):
		t.Fatal("it lives on")
		return nil
	}
}

// Catches failpoints that are available although they were not enabled.
func TestNoFailpointsUnlessAskedFor(t *testing.T) {
	t.Parallel()
	for _, arguments := range [][]string{nil, {"--unsafe-lose-unsynced"}} {
		cluster := startCluster(t, 1, arguments...)
		cluster.leader(t, "")
		n := cluster.nodes["n1"]
		for _, ask := range []struct{ method, path, body string }{
			{http.MethodGet, "/faults", ""},
			{http.MethodPut, "/faults/disk", `{"sync_fails":true}`},
			{http.MethodPut, "/faults/clock", `{"jump_ns":1}`},
		} {
			request, err := http.NewRequest(ask.method, "http://"+n.host+":4100"+ask.path, bytes.NewReader([]byte(ask.body)))
			require.NoError(t, err)
			response, err := http.DefaultClient.Do(request)
			require.NoError(t, err)
			io.Copy(io.Discard, response.Body)
			response.Body.Close()
			require.Equal(t, http.StatusNotFound, response.StatusCode, ask.path)
		}
		_, err := cluster.client.Write(t.Context(), "n1", "k", "v")
		require.NoError(t, err)
		require.NotContains(t, n.log(t), "can inject disk, clock and message faults")
	}
}

// A leader whose disk fails exits and logs the reason. Acknowledged writes survive, the other nodes continue, and the
// node rejoins once its disk is healthy again.
func TestLeaderWithABrokenDiskEnds(t *testing.T) {
	room, seed := int64(2000), uint64(7)
	for _, c := range []struct {
		name   string
		faults faultfs.Faults
		signal syscall.Signal
		code   int // exit code, if there is no signal
		says   string
	}{
		{"a failed fsync", faultfs.Faults{SyncFails: true}, 0, exitDisk, "injected: fsync of"},
		{"a failed write", faultfs.Faults{WriteFails: true}, 0, exitDisk, "injected: write to"},
		{"a full disk", faultfs.Faults{Room: &room}, 0, exitFailure, "no space left on device"},
		{"a torn write", faultfs.Faults{Tear: &seed}, syscall.SIGKILL, 0, "injected: torn write"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cluster, first := steadyCluster(t, 3)
			ctx := t.Context()
			_, err := cluster.client.Write(ctx, first, "k", "before")
			require.NoError(t, err)
			n := cluster.nodes[first]
			require.Contains(t, n.log(t), "can inject disk, clock and message faults")
			n.breakPart(t, "disk", c.faults)
			written := 0
			var refused *client.Error
			// A busy node may time out while its disk still has space.
			for err == nil && written < 1000 || errors.As(err, &refused) && refused.Type == api.Timeout {
				if _, err = cluster.client.Write(ctx, first, "k", fmt.Sprint(written)); err == nil {
					written++
				}
			}
			require.Error(t, err, "the node takes writes that it cannot keep")
			exit := n.ended(t)
			status := exit.Sys().(syscall.WaitStatus)
			if c.signal != 0 {
				require.Equal(t, c.signal, status.Signal())
			} else {
				require.Equal(t, c.code, status.ExitStatus(), n.log(t))
			}
			require.Contains(t, n.log(t), c.says)
			// Only the disk that is not yet full accepts some writes.
			require.Equal(t, c.faults.Room != nil, written > 0)

			second := cluster.elect(t, map[bool]string{true: "n1", false: "n2"}[first != "n1"])
			cluster.write(t, second, "k", "after")
			n.start(t)
			eventually(t, func() bool {
				stale, err := cluster.client.Stale(ctx, first, "k")
				return err == nil && stale.Value == "after"
			})
		})
	}
}

// A limit on disk space does no harm if it is lifted before any write is refused.
func TestFullDiskThatIsEmptiedInTime(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 1, withFailpoints)
	leader := cluster.leader(t, "")
	room := int64(1 << 20)
	n := cluster.nodes[leader]
	n.breakPart(t, "disk", faultfs.Faults{Room: &room})
	_, err := cluster.client.Write(t.Context(), leader, "k", "v")
	require.NoError(t, err)
	r := n.breakPart(t, "disk", faultfs.Faults{})
	require.Zero(t, r.Disk.Counts.BytesRefused)
	_, err = cluster.client.Write(t.Context(), leader, "k", "w")
	require.NoError(t, err)
}

// A leader whose fsync hangs processes no input and sends no heartbeats. It must be replaced, or no client could write.
// When the fsync returns, the node becomes a follower and no data is lost.
func TestLeaderWithAHangingDiskIsReplaced(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, withFailpoints)
	ctx := t.Context()
	first := cluster.followed(t)
	n := cluster.nodes[first]
	n.breakPart(t, "disk", faultfs.Faults{SyncTakes: time.Hour})
	hanging := make(chan error, 1)
	go func() {
		_, err := cluster.client.Write(ctx, first, "k", "hangs")
		hanging <- err
	}()
	eventually(t, func() bool {
		return n.askFailpoints(t, http.MethodGet, "", nil).Disk.Counts.SyncsWaiting > 0
	})
	cluster.write(t, cluster.leader(t, first), "l", "goes on")
	<-hanging // it either timed out or got a response; the log shows which
	r := n.breakPart(t, "disk", faultfs.Faults{})
	require.Positive(t, r.Disk.Counts.SyncsDelayed)
	eventually(t, func() bool {
		stale, err := cluster.client.Stale(ctx, first, "l")
		return err == nil && stale.Value == "goes on"
	})
	cluster.write(t, cluster.leader(t, ""), "l", "whole")
	require.NotContains(t, n.log(t), "stopping immediately")
}

// Clock faults take effect. A follower whose clock runs fast or jumps campaigns, but cannot depose a leader that the
// others still hear from. A leader whose clock stalls sends no heartbeats and is deposed.
func TestClockOfANodeGoesWrong(t *testing.T) {
	t.Parallel()
	cluster, first := steadyCluster(t, 3)
	ctx := t.Context()
	before, err := cluster.client.Status(ctx, first)
	require.NoError(t, err)
	for id, n := range cluster.nodes {
		if id != first {
			r := n.breakPart(t, "clock", failpoint.ClockFaults{Jump: time.Minute, Rate: 20})
			require.GreaterOrEqual(t, r.Clock.Offset, time.Minute)
			break
		}
	}
	for i := range 20 {
		cluster.write(t, first, "k", fmt.Sprint(i))
	}
	after, err := cluster.client.Status(ctx, first)
	require.NoError(t, err)
	require.Equal(t, "leader", string(after.Role))
	require.Equal(t, before.Term, after.Term)

	n := cluster.nodes[first]
	n.breakPart(t, "clock", failpoint.ClockFaults{Rate: 0.001})
	for id, n := range cluster.nodes {
		if id != first { // or they would wait for 20 seconds
			n.breakPart(t, "clock", failpoint.ClockFaults{Rate: 20})
		}
	}
	cluster.write(t, cluster.leader(t, first), "k", "deposed")
	n.breakPart(t, "clock", failpoint.ClockFaults{})
	eventually(t, func() bool {
		s, err := cluster.client.Status(ctx, first)
		return err == nil && s.Term > before.Term && s.Role == "follower"
	})
}
