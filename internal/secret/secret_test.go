package secret

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a secret that survives in an encoded form, or as the rest of a longer one.
func TestRedactor(t *testing.T) {
	r := NewRedactor("", `a b/"c`, "act", "actual-token")
	for text, want := range map[string]string{
		`login with a b/"c failed`:                 "login with [redacted] failed",
		`"a b/\"c" a+b%2F%22c a%20b%2F%22c`:        `"[redacted]" [redacted] [redacted]`,
		"actual-token, [redacted]":                 "[redacted], [redacted]",
		"postgresql://u:un@known@db/x?password=p&": "postgresql://u:[redacted]@db/x?password=[redacted]&",
		"host=db password='x y' user=u":            "host=db password=[redacted] user=u",
		"PGPASSWORD=$P psql postgresql://u:$P@db":  "PGPASSWORD=$P psql postgresql://u:$P@db",
		"http://db:80/x postgresql://u@db:5432":    "http://db:80/x postgresql://u@db:5432",
	} {
		require.Equal(t, want, r.Text(text))
	}
	err := r.Error(fmt.Errorf("actual-token: %w", io.EOF))
	require.EqualError(t, err, "[redacted]: EOF")
	require.True(t, errors.Is(err, io.EOF))
	require.NoError(t, r.Error(nil))
}

func TestInEnvironment(t *testing.T) {
	require.Equal(t, []string{"0123456789", "abcdefgh"}, InEnvironment([]string{"AWS_SECRET_ACCESS_KEY=0123456789",
		"PWD=/home/somebody", "USE_TOKEN=true", "PGPASSWORD=abcdefgh", "HOME=/home/somebody"}))
}
