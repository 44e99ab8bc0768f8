package memory

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// trapped returns a cluster with a trap, and both ends of a connection from n1 to n2.
func trapped(t *testing.T, trap cluster.Trap) (c *testCluster, near, far net.Conn) {
	c = startCluster(t, 2, nil)
	l, err := c.net.Listen("127.77.0.2", ":80")
	require.NoError(t, err)
	near, err = c.net.dial(t.Context(), "127.77.0.1", "127.77.0.2:80")
	require.NoError(t, err)
	far, err = l.Accept()
	require.NoError(t, err)
	trap.Link, trap.Most = cluster.Link{From: "n1", To: "n2"}, 1
	require.NoError(t, c.SetTraps(t.Context(), []cluster.Trap{trap}))
	return c, near, far
}

func say(t *testing.T, c net.Conn, text string) {
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// hear returns what arrives within a bound, and the error that ends it.
func hear(c net.Conn, bound time.Duration) (string, error) {
	_ = c.SetReadDeadline(time.Now().Add(bound))
	all, err := io.ReadAll(c)
	return string(all), err
}

// Catches held bytes that arrive early or die with their sender, and a receiver that learns of that death too soon or
// never.
func TestHeldBytesOutliveTheirSender(t *testing.T) {
	for _, reset := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, near, far := trapped(t, cluster.Trap{Action: cluster.Hold, ResetSender: reset})
			say(t, near, "old")
			say(t, far, "back")
			text, err := hear(near, time.Second)
			require.Equal(t, "back", text)
			require.Equal(t, reset, !os.IsTimeout(err), "%v", err)
			require.NoError(t, c.Kill(t.Context(), "n1"))
			text, err = hear(far, time.Minute)
			require.Empty(t, text)
			require.ErrorIs(t, err, os.ErrDeadlineExceeded)

			released := make(chan []cluster.Catch)
			go func() {
				all, _ := c.Release(t.Context())
				released <- all
			}()
			text, err = hear(far, cluster.CloseDelay/2)
			require.Equal(t, "old", text)
			require.ErrorIs(t, err, os.ErrDeadlineExceeded)
			all := <-released
			require.Len(t, all, 1)
			require.Equal(t, 3, all[0].Late)
			require.True(t, all[0].SenderGone && all[0].Released)
			_, err = hear(far, time.Second)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		})
	}
}

// Catches a long-lived connection that only the first fault of a run can hit.
func TestAConnectionCanBeCaughtAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trap := cluster.Trap{Action: cluster.Hold, From: "n1", To: "n2", Most: 1}
		c, near, _ := trapped(t, trap)
		for range 2 {
			say(t, near, "old")
			all, err := c.Release(t.Context())
			require.NoError(t, err)
			require.Len(t, all, 1)
			require.NoError(t, c.SetTraps(t.Context(), []cluster.Trap{trap}))
		}
	})
}

// Catches a request that is lost with its response, a response that arrives, and an end that stays half open.
func TestBothEndsAreResetAfterALoss(t *testing.T) {
	for action, arrives := range map[cluster.TrapAction]string{cluster.LoseResponse: "request!", cluster.Reset: "requ"} {
		synctest.Test(t, func(t *testing.T) {
			c, near, far := trapped(t, cluster.Trap{Action: action})
			say(t, near, "request!")
			say(t, far, "response")
			for end, want := range map[net.Conn]string{near: "", far: arrives} {
				text, err := hear(end, time.Second)
				require.Equal(t, want, text)
				require.ErrorIs(t, err, syscall.ECONNRESET)
			}
			all, err := c.Release(t.Context())
			require.NoError(t, err)
			require.Len(t, all, 1)
			require.Equal(t, len(arrives), all[0].Passed)
		})
	}
}
