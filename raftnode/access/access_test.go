package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
)

func put(t *testing.T, file, content string, at time.Time) {
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	require.NoError(t, os.Chtimes(file, at, at))
}

// Catches a client that gets more rights than the file grants, a file that is read only once, and one that is checked
// on every request.
func TestRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, now := filepath.Join(t.TempDir(), "access.toml"), time.Now()
		put(t, file, "[names]\nops = \"admin\"\nweb = \"write\"\n[tokens]\n\"0123456789abcdef\" = \"read\"\n", now)
		f, err := Open(file, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		ops := &x509.Certificate{Subject: pkix.Name{CommonName: "ops"}}
		web := &x509.Certificate{DNSNames: []string{"other", "web"}}
		require.Equal(t, None, f.Rights("", nil).Role)
		require.Equal(t, None, f.Rights("0123456789abcdeF", nil).Role)
		require.Equal(t, Read, f.Rights("0123456789abcdef", nil).Role)
		require.Equal(t, Admin, f.Rights("", ops).Role)
		require.Equal(t, Write, f.Rights("0123456789abcdef", web).Role, "the higher of two")
		require.Equal(t, Member, f.Rights("", &x509.Certificate{DNSNames: []string{"n1"}}).Role)

		put(t, file, "[names]\nops = \"adm", now.Add(time.Second))
		time.Sleep(lookEvery)
		require.Equal(t, Admin, f.Rights("", ops).Role, "half a file changes nothing")
		put(t, file, "[names]\nops = \"read\"\n", now.Add(2*time.Second))
		require.Equal(t, Admin, f.Rights("", ops).Role, "it was looked at just now")
		time.Sleep(lookEvery)
		require.Equal(t, Read, f.Rights("", ops).Role)
		require.Equal(t, None, f.Rights("0123456789abcdef", nil).Role)
	})
}

// Catches an accepted file in which a typo gives a role to no client or to every client.
func TestFilesThatAreRefused(t *testing.T) {
	for _, content := range []string{"[names]\nops = \"root\"\n", "[name]\nops = \"admin\"\n",
		"[tokens]\nshort = \"read\"\n", "[names]\nops = \"member\"\n", "ops",
		"[tokens]\n0123456789abcdef = {admin = \"a/\"}", "[tokens]\n0123456789abcdef = {}",
		"[tokens]\n0123456789abcdef = {read = []}",
		"[tokens]\n0123456789abcdef = {read = 1}", "[names]\na = [\"read\"]",
		"[names]\na = {read = \"" + strings.Repeat("x", 1025) + "\"}",
	} {
		file := filepath.Join(t.TempDir(), "access.toml")
		put(t, file, content, time.Now())
		_, err := Open(file, nil)
		require.Error(t, err, content)
	}
	_, err := Open(filepath.Join(t.TempDir(), "missing"), nil)
	require.Error(t, err)
}

// Catches a prefix that grants access to keys that do not start with it, and a range that extends beyond its prefix.
func TestRightsByPrefix(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.toml")
	put(t, file, `
[names]
ops = "admin"
both = {read = "", write = "a/"}
[tokens]
0123456789abcdef = {write = "shop/", read = ["prices/", "stock/"]}
`, time.Now())
	f, err := Open(file, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	shop := f.Rights("0123456789abcdef", nil)
	require.Equal(t, Write, shop.Highest())
	for _, c := range []struct {
		name        string
		read, write bool
	}{{"shop/a", true, true}, {"prices/a", true, false}, {"stock/", true, false}, {"shop", false, false},
		{"shop0", false, false}, {"", false, false}, {"a", false, false}} {
		require.Equal(t, c.read, shop.May(Read, c.name), c.name)
		require.Equal(t, c.write, shop.May(Write, c.name), c.name)
		require.False(t, shop.May(Admin, c.name))
	}
	for _, c := range []struct {
		over fsm.Span
		may  bool
	}{
		{fsm.Prefixed("shop/"), true},
		{fsm.Prefixed("shop/a"), true},
		{fsm.Span{From: "shop/b", To: "shop/c"}, true},
		{fsm.Prefixed("shop"), false},
		{fsm.Span{From: "shop/b"}, false},
		{fsm.Span{From: "shop/b", To: "shop1"}, false},
		{fsm.Span{From: "shop", To: "shop/c"}, false},
		{fsm.Span{}, false},
	} {
		require.Equal(t, c.may, shop.MayAll(Write, c.over), "%q", c.over)
	}
	require.False(t, shop.MayAll(Write, fsm.Prefixed("prices/")))
	require.True(t, shop.MayAll(Read, fsm.Prefixed("prices/")))

	both := f.Rights("", &x509.Certificate{DNSNames: []string{"both"}})
	require.Equal(t, Read, both.Role, "all names begin with nothing")
	require.True(t, both.May(Write, "a/b"))
	require.False(t, both.May(Write, "b"))

	noted, err := ParseRights(shop.String())
	require.NoError(t, err)
	require.Equal(t, shop, noted)
	ops := f.Rights("", &x509.Certificate{DNSNames: []string{"ops"}})
	require.True(t, ops.Covers(shop))
	require.True(t, shop.Covers(shop))
	require.False(t, shop.Covers(both))
	require.False(t, both.Covers(shop), "it may not write what the other may")
	require.False(t, Rights{Write: []string{"shop/"}}.Covers(shop), "the other could read more")
}
