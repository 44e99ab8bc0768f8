package plaintext

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCanonical(t *testing.T) {
	for typed, want := range map[string]string{"READ_COMMITTED": "read-committed", " Read\u00a0Committed": "read-committed",
		"Postgres": "postgresql", "MySQL": "mysql", "Snapshot": "Snapshot", "read": "read", "": ""} {
		require.Equal(t, want, Canonical(typed, "read-committed", "postgresql", "mariadb", "mysql"))
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"5 min": 5 * time.Minute, " 1.5 Seconds": 1500 * time.Millisecond,
		"1 hour, 30 minutes": 90 * time.Minute, "2d12h": 60 * time.Hour, "-1s": -time.Second} {
		got, err := ParseDuration(text)
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "5", "1,5 s", "1 000 ms", "1m 30", "1 month", "min", "1.2.3 s", "999999 days"} {
		_, err := ParseDuration(text)
		require.Error(t, err, text)
	}
}

func TestAValueWithoutQuotationMarksNamesItsKey(t *testing.T) {
	for _, text := range []string{"ready = 5 min", "a = 1\r\nready = 10s\r\n", "ready = soon"} {
		require.ErrorContains(t, DecodeTOML([]byte(text), new(any)), "the value of ready", text)
	}
	for _, text := range []string{"a = true\na = true", "a = 'b", "a = \"\"\"\npath = C:\\q\n\"\"\""} {
		require.NotContains(t, DecodeTOML([]byte(text), new(any)).Error(), "the value of", text)
	}
}
