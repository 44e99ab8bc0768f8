package docker

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/opts"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
)

// Catches a Docker daemon that the docker command finds and coup does not.
func TestDaemonDiscoveryMatchesDockerCLI(t *testing.T) {
	answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.52") })
	plain, secure := httptest.NewServer(answer), httptest.NewTLSServer(answer)
	defer plain.Close()
	defer secure.Close()
	at := func(s *httptest.Server) string { return s.Listener.Addr().String() }
	dir := t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ca.pem"), authority, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(`{"auths": `), 0o600))
	for name, variables := range map[string]string{
		"no scheme, and a damaged config.json":  "DOCKER_HOST=" + at(plain),
		"certificates that nobody asks for":     "DOCKER_HOST=tcp://" + at(plain) + " DOCKER_CERT_PATH=" + dir,
		"certificates beside the configuration": "DOCKER_HOST=tcp://" + at(secure) + " DOCKER_TLS_VERIFY=1",
		"certificates elsewhere": "DOCKER_HOST=" + at(secure) + " DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=" +
			dir,
		"without verification": "DOCKER_HOST=" + at(secure) + " DOCKER_TLS=1",
	} {
		t.Run(name, func(t *testing.T) {
			for _, variable := range []string{"DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY",
				"DOCKER_CERT_PATH", "DOCKER_API_VERSION"} {
				t.Setenv(variable, "")
			}
			for variable := range strings.FieldsSeq(variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			c, err := dial(t.Context())
			require.NoError(t, err)
			require.Equal(t, "1.52", c.ClientVersion())
		})
	}
}

func TestTheCurrentContextSelectsTheDaemon(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("DOCKER_HOST", "")
	t.Setenv("DOCKER_CONTEXT", "")
	stored := filepath.Join(dir, "contexts", "meta", fmt.Sprintf("%x", sha256.Sum256([]byte("mine"))))
	require.NoError(t, os.MkdirAll(stored, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(stored, "meta.json"),
		[]byte(`{"Name":"mine","Endpoints":{"docker":{"Host":"tcp://127.0.0.1:1"}}}`), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(`{"currentContext":"mine"}`), 0o600))
	options, err := daemonOptions()
	require.NoError(t, err)
	c, err := client.New(options...) // which does not connect
	require.NoError(t, err)
	require.Equal(t, "tcp://127.0.0.1:1", c.DaemonHost())
}

func TestTheAddressOfTheDaemonIsThatOfTheDockerCommand(t *testing.T) {
	for _, host := range []string{"", " ", "unix://", "unix:///run/user/1000/docker.sock", "docker", "docker:2376", ":2376",
		"tcp://", "tcp://docker", "tcp://[::1]:2376", "tcp://docker:80/path", " tcp://docker:2375 ", "tcp://docker:port"} {
		for _, secure := range []bool{false, true} {
			want, wantErr := opts.ParseHost(secure, host)
			got, err := daemonAddress(host, secure)
			require.Equal(t, wantErr == nil, err == nil, "%q: %v", host, err)
			if err == nil {
				require.Equal(t, want, got, "%q", host)
			}
		}
	}
}
