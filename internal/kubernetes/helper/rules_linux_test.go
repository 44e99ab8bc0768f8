package helper

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
)

func TestRulesAreReplacedAndClearedInNamespaces(t *testing.T) {
	if os.Getenv(roleVariable) == "" {
		inside := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		inside.Env = append(os.Environ(), roleVariable+"=network")
		inside.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}}
		output, err := inside.CombinedOutput()
		if inside.ProcessState == nil {
			t.Skip("this machine cannot create a network namespace:", err)
		}
		require.NoError(t, err, "%s", output)
		return
	}
	require.NoError(t, netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}))
	listener, err := net.Listen("tcp4", ":0")
	require.NoError(t, err)
	defer listener.Close()
	peer, api := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	at := func(a netip.Addr) string { return fmt.Sprint(a, ":", listener.Addr().(*net.TCPAddr).Port) }
	expect := func(a netip.Addr, reachable bool) {
		t.Helper()
		timeout := map[bool]time.Duration{true: time.Minute, false: 100 * time.Millisecond}[reachable]
		conn, err := net.DialTimeout("tcp", at(a), timeout)
		if require.Equal(t, reachable, err == nil, "%s: %v", a, err); err == nil {
			_ = conn.Close()
		}
	}
	require.NoError(t, setRules(Rules{Muted: []netip.Addr{peer}}, at(api)))
	expect(peer, false)
	expect(api, true)
	require.NoError(t, setRules(Rules{Blocked: true, Peers: []netip.Addr{peer}}, at(api)))
	expect(peer, true)
	expect(api, false)
	require.NoError(t, setRules(Rules{}, at(api)))
	expect(api, true)
	require.NoError(t, setRules(Rules{Muted: []netip.Addr{peer}}, at(api)))
	require.NoError(t, clearRules())
	expect(peer, true)
}
