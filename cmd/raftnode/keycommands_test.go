//go:build unix

package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/client"
)

func TestKeyCommands(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, quick...)
	at := c.leader(t, "")
	run := func(in string, line ...string) (string, error) {
		root := newRoot()
		root.SetArgs(append(line, "--at", c.nodes[at].host))
		var out bytes.Buffer
		root.SetOut(&out)
		root.SetIn(strings.NewReader(in))
		err := root.ExecuteContext(t.Context())
		return out.String(), err
	}
	fine := func(in string, line ...string) string {
		said, err := run(in, line...)
		require.NoError(t, err, line)
		return said
	}
	revision := strings.TrimSpace(fine("", "put", "jobs/1", "wash", "--create"))
	_, err := run("", "put", "jobs/1", "dry", "--create")
	require.ErrorContains(t, err, "cas_mismatch: the key has another revision, "+revision)
	require.Equal(t, "wash\n", fine("", "get", "jobs/1"))
	fine("<dry>\x1b[2J", "put", "jobs/1", "-", "--if-revision", revision)
	require.Contains(t, fine("", "get", "jobs/1", "--json"), `"value": "<dry>`)
	require.Equal(t, "<dry>\\x1b[2J\n", fine("", "get", "jobs/1"), "a terminal obeys no value")
	require.Equal(t, "<dry>\x1b[2J\n", fine("", "get", "jobs/1", "--raw"))
	require.Equal(t, "a\tb\r\nü\\r\\u009b\\u202e", plain("a\tb\r\nü\r\u009b\u202e"))
	listed := fine("", "list", "jobs/")
	require.Contains(t, listed, `"<dry>\x1b[2J"`)
	require.Equal(t, "jobs/1\n", fine("", "list", "--from", "jobs/", "--keys"))
	done := fine(`{"if":[{"key":"jobs/1","exists":true}],"then":[{"put":"jobs/2","value":""},{"delete":"jobs/1"}]}`, "txn")
	require.Contains(t, done, `"succeeded": true`)
	_, err = run(`{"iff":[]}`, "txn")
	require.ErrorContains(t, err, "iff")
	_, err = run(`{"then":[{"put":"jobs/3","value":"\ud83d"}]}`, "txn")
	require.ErrorContains(t, err, "an unpaired surrogate", "and not another character in its place")
	_, err = run("", "get", "jobs/1")
	require.ErrorContains(t, err, "there is no key")
	require.Equal(t, "1\n", fine("", "delete", "jobs/", "--prefix"))
	require.Contains(t, fine("", "status", "--all"), "leader")
	db := client.Over(c.client, at)
	held, err := db.Live(t.Context(), time.Hour)
	require.NoError(t, err)
	lock, err := held.Create(t.Context(), "lock", "me")
	require.NoError(t, err)
	require.Regexp(t, fmt.Sprintf(`\nlock +%d +me +%d +127\.\S+ +(1h0m\ds|59m\d+s)\n`, lock.Revision, held.ID()),
		fine("", "locks"))
	require.Contains(t, fine("", "locks", "--end", "lock"), "has lost lock")
	_, err = run("", "locks", "--end", "lock")
	require.ErrorContains(t, err, "no session holds lock")
	require.Regexp(t, fmt.Sprintf(`\n%d +127\.\S+ +(1h0m\ds|59m\d+s) +0 +0\n`, held.ID()), fine("", "sessions"))
	another, err := db.Live(t.Context(), time.Hour)
	require.NoError(t, err)
	var all []string
	for _, line := range strings.Split(fine("", "sessions"), "\n")[1:] {
		all = append(all, strings.Fields(line + " -")[0])
	}
	ended := fine("", "sessions", "--end", strings.Join(all[:len(all)-1], ","))
	require.Contains(t, ended, fmt.Sprintf("session %d has ended\n", held.ID()))
	require.Contains(t, ended, fmt.Sprintf("session %d has ended\n", another.ID()))
	st, err := c.client.Status(t.Context(), at)
	require.NoError(t, err)
	require.Zero(t, st.Sessions, "a command leaves no session behind")
}

// Catches commands that give no useful information when the quorum is lost.
func TestCommandsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, quick...)
	c.write(t, c.followed(t), "kept", "v")
	eventually(t, func() bool { got, err := c.client.Stale(t.Context(), "n1", "kept"); return err == nil && got.Found })
	c.nodes["n2"].kill()
	c.nodes["n3"].kill()
	at := c.nodes["n1"].host + "," + c.nodes["n2"].host
	eventually(t, func() bool { st, err := c.client.Status(t.Context(), "n1"); return err == nil && st.Leader == "" })
	run := func(line ...string) (string, error) {
		root := newRoot()
		root.SetArgs(append(line, "--at", at, "--timeout", "3s"))
		var out bytes.Buffer
		root.SetOut(&out)
		err := root.ExecuteContext(t.Context())
		return out.String(), err
	}
	_, err := run("get", "k")
	require.ErrorContains(t, err, "not_leader")
	said, err := run("get", "kept", "--consistency", "stale")
	require.NoError(t, err)
	require.Equal(t, "v\n", said)
	said, err = run("list", "--keys", "--consistency", "stale")
	require.NoError(t, err)
	require.Equal(t, "kept\n", said)
	all, err := run("status", "--all")
	require.ErrorContains(t, err, "2 of 3 members do not respond")
	require.Regexp(t, `n1 .*\nn2 .*does not respond.*\nn3 .*does not respond`, all)
}
