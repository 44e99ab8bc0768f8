package secret

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withVariables replaces the secrets of the process with the secrets in the variables, until the test ends.
func withVariables(t testing.TB, variables ...string) {
	before := latest.Swap(new(set))
	t.Cleanup(func() { latest.Store(before) })
	AddEnvironment(variables)
}

func TestRedact(t *testing.T) {
	withVariables(t, "API_TOKEN=t0ken-of-mine", "POSTGRES_PASSWORD=postgres", "DATABASE_URL=db://u:in%2Fthe-url1@h/x",
		"TLS_KEY=-----BEGIN KEY-----\nAAAAB3NzaC1yc2EAAAADAQAB\n-----END KEY-----")
	for text, want := range map[string]string{
		"sent t0ken-of-mine.":                  "sent [redacted].",
		"in/the-url1 was refused":              "[redacted] was refused",
		"12:00 AAAAB3NzaC1yc2EAAAADAQAB":       "12:00 [redacted]",
		"postgres://postgres:postgres@db/x":    "postgres://postgres:[redacted]@db/x",
		`{"password": "postgres", "n": 1}`:     `{"password": "[redacted]", "n": 1}`,
		"psql --password postgres":             "psql --password [redacted]",
		`{"dsn":"Password=x1;Host=h","n":1}`:   `{"dsn":"Password=[redacted];Host=h","n":1}`,
		`password='a b' pwd="c d" redis://:p@`: `password='[redacted]' pwd="[redacted]" redis://:[redacted]@`,
	} {
		require.Equal(t, want, Redact(text))
		require.Equal(t, want, Redact(want))
	}
}

// Catches a mask in place of text that a verdict, a signature or a parser may depend on.
func TestOrdinaryTextStays(t *testing.T) {
	withVariables(t, "A_PASSWORD=postgres", "B_TOKEN=1", "C_SECRET=true", "D_KEY=/etc/ssl/node1.key", "E_PASS=panic",
		"F_KEY={data}/key-1", "PWD=/home/Somebody1", "G_PASSWORD=no quorum at 7")
	Keep("bad password=given", "no quorum at 7")
	for _, text := range []string{
		"panic: /usr/bin/postgres: password authentication failed for user postgres",
		`{"use_token": true, "token": 1, "url":"http://n1:80","msg":"panic","by":"a@b"}`,
		"tcp://n1:7000,n2@host /etc/ssl/node1.key {data}/key-1 PWD=/home/Somebody1",
		`{"a":"password=","b":"c"} password=* password=$P`, "bad password=given", "fatal: no quorum at 7",
	} {
		require.Equal(t, text, Redact(text))
	}
}

const awkward = `Tr0ub&<'é "/\x`

func TestRedactFindsEncodings(t *testing.T) {
	withVariables(t, "PASSWORD="+awkward)
	quoted, _ := json.Marshal(awkward)
	for _, form := range []string{awkward, strings.Trim(string(quoted), `"`), html.EscapeString(awkward),
		url.QueryEscape(awkward), fmt.Sprintf("%x", awkward)} {
		require.Equal(t, Mask, Redact(form), form)
	}
	require.Contains(t, Redact(base64.StdEncoding.EncodeToString([]byte("u:"+awkward))), Mask)
}

func TestJSONStaysValidAndCanBeRestored(t *testing.T) {
	withVariables(t, "PASSWORD="+awkward, "PIN_SECRET=123456789012")
	text, err := json.Marshal([]any{"--login=" + awkward, 123456789012, `a\`, "password='", "'"})
	require.NoError(t, err)
	require.JSONEq(t, `["--login=[redacted:PASSWORD]", 123456789012, "a\\", "password='", "'"]`, string(JSON(text)))

	restored, err := Restore("--login=[redacted:PASSWORD]")
	require.NoError(t, err)
	require.Equal(t, "--login="+awkward, restored)
	_, err = Restore("[redacted:NOT_SET_ANYWHERE]")
	require.ErrorContains(t, err, "set the variable NOT_SET_ANYWHERE")
}

func TestStreamMasksASplitSecret(t *testing.T) {
	withVariables(t, "TOKEN=t0ken-of-mine")
	const line = "use t0ken-of-mine, not t0ken"
	for cut := range len(line) {
		var s Stream
		out := string(s.Next([]byte(line[:cut]))) + string(s.Next([]byte(line[cut:]))) + string(s.Flush())
		require.Regexp(t, `^use (t|t0|t0k)?\[redacted\], not t0ken$`, out)
	}
}

func TestDotEnv(t *testing.T) {
	withVariables(t)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".env"), []byte("# A_TOKEN=comment-1\r\nexport A_TOKEN=plain-123 # x\r\n"+
		"B_TOKEN=\"quoted \\\"123\"\nC_TOKEN='single #123'\nHOST=public-123\nD_TOKEN=last-1234"), 0o600))
	AddDotEnv(dir)
	require.Equal(t, "comment-1 [redacted] [redacted] [redacted] public-123 [redacted]",
		Redact(`comment-1 plain-123 quoted "123 single #123 public-123 last-1234`))
}

func BenchmarkRedact(b *testing.B) {
	withVariables(b, "A_TOKEN=t0ken-of-mine", "B_PASSWORD=postgres", "C_SECRET=wJalrXUtnFEMI/K7MDENG", "D_KEY=0123456789abcdef")
	const line = `timeout: Post "http://10.0.0.2:7000/v1/kv/k12?lease=true": context deadline exceeded`
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		Redact(line)
	}
}

func TestWhichVariablesAreSecret(t *testing.T) {
	const text = "Zq1/b+c77xyz"
	for _, variable := range []string{"DB_PASSWORD_PROD=%s", "MASTER_SECRET_V2=%s", "DBPASS=%s", "API_TOKENS=first-123,%s",
		"API_KEY_STAGING=%s", "DSN=app:%s@tcp(db:3306)/main", "DSN=app:%s@/main", "URL=amqp://app:%s@mq/",
		"URLS=a://u:other@h,a://u:%s@h"} {
		withVariables(t, fmt.Sprintf(variable, text))
		require.Equal(t, Mask, Redact(text), variable)
	}
	for _, name := range []string{"PASSWORD_FILE", "TOKEN_TTL", "TOKEN_TTL_SECONDS", "PWD", "OLDPWD", "TOKENIZER",
		"PROXY_BYPASS", "GIT_ASKPASS", "SECRET_NAME", "PASSENGER_APP", "SSH_AUTH_SOCK"} {
		withVariables(t, name+"="+text)
		require.Equal(t, text, Redact(text), name)
	}
	withVariables(t, "DB_PASSWORD_PROD=postgres", "URL=http://registry:8080/pkg@v1")
	for text, want := range map[string]string{
		`{"DB_PASSWORD_PROD":"postgres"} postgres`: `{"DB_PASSWORD_PROD":"[redacted]"} postgres`,
		"--dsn=app:a/b@tcp(db:3306)/main":          "--dsn=app:[redacted]@tcp(db:3306)/main",
		"dial amqp://app:a/b#c@mq/":                "dial amqp://app:[redacted]@mq/",
		"http://registry:8080/pkg@v1":              "http://registry:8080/pkg@v1",
	} {
		require.Equal(t, want, Redact(text))
		require.Equal(t, want, Redact(want))
	}
}
