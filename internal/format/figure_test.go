package format

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches numbers that are formatted misleadingly.
func TestFigures(t *testing.T) {
	require.Equal(t, "1,234,567", Count(1234567))
	require.Equal(t, "999", Count(999))
	require.Equal(t, "-1,000", Count(-1000))
	require.Equal(t, "0 faults, 1 fault, 1,200 faults", Of(0, "fault")+", "+Of(1, "fault")+", "+Of(1200, "fault"))
	require.Equal(t, "12.3s", Seconds(12_345*time.Millisecond))
	require.Equal(t, "12.3s", Time(12_345*time.Millisecond))
	require.Equal(t, "1m40s", Time(100*time.Second))
	require.Equal(t, "2h", Time(2*time.Hour+time.Millisecond))
	for text, d := range map[string]time.Duration{"0s": 0, "20s": 20 * time.Second, "10m": 10 * time.Minute,
		"1h0m10s": time.Hour + 10*time.Second, "1h10m": 70 * time.Minute} {
		require.Equal(t, text, Short(d))
	}
	require.Equal(t, "90µs", Latency(90*time.Microsecond))
	require.Equal(t, "900µs", Latency(900*time.Microsecond))
	require.Equal(t, "10ms", Latency(9960*time.Microsecond))
	require.Equal(t, "1.5s", Latency(1500*time.Millisecond))
}
