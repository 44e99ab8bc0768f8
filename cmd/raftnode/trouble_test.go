//go:build unix

package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/raftnode/store"
)

// Catches a systemd unit that keeps restarting a node on a failed disk, or that passes keys in a nonexistent setting.
func TestUnitHeedsTheNode(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/raftnode.service")
	require.NoError(t, err)
	require.Contains(t, string(unit), fmt.Sprintf("RestartPreventExitStatus=%d %d\n", exitUsage, exitDisk))
	keys, err := os.ReadFile("../../deploy/raftnode.service.d/keys.conf")
	require.NoError(t, err)
	loaded := regexp.MustCompile(`(?m)^LoadCredential=(\S+?):`).FindAllStringSubmatch(string(keys), -1)
	require.Len(t, loaded, 4)
	for _, one := range loaded {
		require.Contains(t, string(keys), "=%d/"+one[1]+"\n")
	}
	root := newRoot()
	for _, set := range regexp.MustCompile(`(?m)^Environment=RAFTNODE_(\w+)=`).FindAllStringSubmatch(string(keys), -1) {
		require.NotNil(t, root.Flags().Lookup(strings.ReplaceAll(strings.ToLower(set[1]), "_", "-")), set[1])
	}
}

// Catches a node that does not log why it refuses writes, or that logs it repeatedly.
func TestLowDiskIsLogged(t *testing.T) {
	var out bytes.Buffer
	d := diskTrouble{log: slog.New(slog.NewTextHandler(&out, nil))}
	said := func(u store.Usage) string {
		out.Reset()
		d.note(u)
		return out.String()
	}
	require.Empty(t, said(store.Usage{Free: 100, Reserve: 10}))
	require.Contains(t, said(store.Usage{Free: 9, Reserve: 10}), "level=WARN")
	require.Empty(t, said(store.Usage{Free: 8, Reserve: 10}))
	require.Contains(t, said(store.Usage{Free: 4, Reserve: 10}), "accepts no more entries")
	require.Contains(t, said(store.Usage{Free: 100, Reserve: 10}), "has enough free space again")
}

// Catches an expired certificate that is reported as expiring soon.
func TestCertificatesThatEndAreLogged(t *testing.T) {
	for left, want := range map[time.Duration]string{
		-time.Hour: "level=ERROR msg=\"a certificate has expired", time.Hour: "level=WARN msg=\"a certificate expires soon",
		1000 * time.Hour: "",
	} {
		var out bytes.Buffer
		own := &tls.Certificate{Leaf: &x509.Certificate{NotAfter: time.Now().Add(left)}}
		s := settings{log: slog.New(slog.NewTextHandler(&out, nil))}
		s.tls = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil }}
		warnOfCertificates(s)
		require.Contains(t, out.String(), want)
		require.Equal(t, want == "", out.Len() == 0)
	}
}

// Catches a node that exits on SIGHUP, whether it comes from a terminal or is meant as a request to reload files.
func TestHangUpDoesNotEndTheNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, quick...)
	at := c.leader(t, "")
	require.NoError(t, c.nodes[at].process.Process.Signal(syscall.SIGHUP))
	eventually(t, func() bool { return strings.Contains(c.nodes[at].log(t), "SIGHUP has no effect") })
	_, err := c.client.Write(t.Context(), at, "k", "v")
	require.NoError(t, err)
}

// Catches a node that dies when the reader of its log goes away, for example when the journal restarts.
func TestANodeOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := c.prepare(t, 1, append([]string{"--peers", c.places(1), "--bootstrap"}, quick...)...)
	require.NoError(t, syscall.Mkfifo(n.logFile, 0o600))
	reader := make(chan *os.File)
	go func() {
		pipe, err := os.Open(n.logFile)
		assert.NoError(t, err)
		reader <- pipe
	}()
	n.start(t)
	pipe := <-reader
	n.logFile = os.DevNull // a failing test reads the log, and must not block on the pipe
	go io.Copy(io.Discard, pipe)
	c.leader(t, "")
	require.NoError(t, pipe.Close())
	for range 20 {
		require.NoError(t, n.process.Process.Signal(syscall.SIGHUP)) // makes the node log a line
		_, err := c.client.Write(t.Context(), n.id, "k", "v")
		require.NoError(t, err)
	}
}
