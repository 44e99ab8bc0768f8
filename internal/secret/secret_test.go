package secret

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/url"
	"strconv"
	"strings"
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

// Catches a password that a client program or a command prints in an encoding.
func TestEncodings(t *testing.T) {
	const password = `Tr0ub&<'é "/\😀x`
	once, _ := json.Marshal(password)
	twice, _ := json.Marshal(string(once))
	forms := []string{string(once), string(twice), strconv.QuoteToASCII(password), html.EscapeString(password),
		url.QueryEscape(url.QueryEscape(password)), url.PathEscape(password), fmt.Sprintf("%X", password),
		`Tr0ub&<'\u00e9 \"\/\\\ud83d\ude00x`, `Tr0ub&<\'\xc3\xa9 "/\\\xf0\x9f\x98\x80x`, `Tr0ub&<'\''é "/\😀x`}
	r := NewRedactor(password, "\xff\xfe", strings.Repeat("long/", 400))
	for _, form := range forms {
		require.Equal(t, Mask, strings.Trim(r.Text(form), `\"`), form)
	}
	for _, user := range []string{"", ":", "u:"} {
		require.Regexp(t, `^.{0,3}\[redacted\].?=*$`, r.Text(base64.URLEncoding.EncodeToString([]byte(user+password))))
	}
}
