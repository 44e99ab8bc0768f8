package docker

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster/nodelog"
)

func TestLogsAreReadWithAndWithoutATerminal(t *testing.T) {
	const stamp = "2027-01-01T00:00:01.000000002Z "
	frame := func(text string) string {
		return string(binary.BigEndian.AppendUint32([]byte{2, 0, 0, 0}, uint32(len(stamp+text)))) + stamp + text
	}
	for _, log := range []string{frame("one\n") + frame("t") + frame("wo"), stamp + "one\r\n" + stamp + "two"} {
		var all []byte
		require.NoError(t, splitMessages(strings.NewReader(log), func(at time.Time, text []byte) error {
			require.Equal(t, 2, at.Nanosecond())
			all = append(all, text...)
			return nil
		}))
		require.Equal(t, "one\ntwo", string(all))
	}
}

func TestARotationIsALossOnlyIfItOvertakesTheFollower(t *testing.T) {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "1970-01-01T00:00:05Z the oldest line that is left")
	}))
	defer daemon.Close()
	engine, err := client.New(client.WithHost("tcp://"+daemon.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	require.NoError(t, err)
	for checked, lost := range map[int64]bool{4e9: true, 5e9: false} {
		f := &logFollower{engine: engine, id: "c", dir: t.TempDir(), rotates: true}
		f.first.Store(1e9)
		f.checked.Store(checked)
		f.last.Store(9e9)
		require.NoError(t, f.catchUp(t.Context()))
		_, err := os.Stat(filepath.Join(f.dir, nodelog.LostFile))
		require.Equal(t, lost, err == nil)
	}
}
