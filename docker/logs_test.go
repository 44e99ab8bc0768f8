package docker

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
