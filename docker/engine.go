package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	contexts "github.com/docker/cli/cli/context"
	endpoint "github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/internal/plaintext"
	"coup/internal/secret"
)

// dial connects to the daemon that the docker command would use, and negotiates the newest API version that both sides
// support.
func dial(ctx context.Context) (*client.Client, error) {
	options, err := daemonOptions()
	if err != nil {
		return nil, fmt.Errorf("docker: %w", err)
	}
	c, err := client.New(options...)
	if err != nil {
		return nil, fmt.Errorf("docker: %w", err)
	}
	if _, err := c.Ping(ctx, client.PingOptions{NegotiateAPIVersion: true}); err != nil {
		return nil, fmt.Errorf("docker: no Docker daemon responds at %s: %w", c.DaemonHost(), err)
	}
	return c, nil
}

// daemonOptions locates the daemon as the docker command does: by DOCKER_HOST, then the current context, then the local
// socket. An invalid configuration file is ignored.
func daemonOptions() ([]client.Opt, error) {
	host := os.Getenv(client.EnvOverrideHost)
	if strings.HasPrefix(host, "ssh://") {
		e := endpoint.Endpoint{Host: host}
		return e.ClientOpts()
	}
	name := cmp.Or(os.Getenv("DOCKER_CONTEXT"), currentContext(), "default")
	if host != "" || name == "default" {
		return fromVariables(host)
	}
	known := store.New(filepath.Join(configDir(), "contexts"), store.NewConfig(
		func() any { return &map[string]any{} },
		store.EndpointTypeGetter(endpoint.DockerEndpoint, func() any { return &endpoint.EndpointMeta{} }),
	))
	found, err := known.GetMetadata(name)
	if err != nil {
		return nil, err
	}
	meta, err := endpoint.EndpointFromContext(found)
	if err != nil {
		return nil, err
	}
	e, err := endpoint.WithTLSData(known, name, meta)
	if err != nil {
		return nil, err
	}
	return e.ClientOpts()
}

// configDir returns the docker command's configuration directory.
func configDir() string {
	home, _ := os.UserHomeDir()
	if account, err := user.Current(); home == "" && err == nil { // a service may have no HOME
		home = account.HomeDir
	}
	return cmp.Or(os.Getenv("DOCKER_CONFIG"), filepath.Join(home, ".docker"))
}

// currentContext returns the context that `docker context use` has selected, or "". The docker command's own reader
// would link its credential helpers into every test that imports couptest.
func currentContext() string {
	var config struct{ CurrentContext string }
	text, _ := plaintext.ReadConfig(filepath.Join(configDir(), "config.json"))
	_ = json.Unmarshal(text, &config)
	return config.CurrentContext
}

// daemonAddress completes the value of DOCKER_HOST as the docker command does. That command's own parser would link
// all its option types into every test that imports couptest.
func daemonAddress(host string, secure bool) (string, error) {
	host = strings.TrimSpace(host)
	switch {
	case host == "" && secure:
		return "tcp://localhost:2376", nil
	case host == "" || host == "unix://":
		return client.DefaultDockerHost, nil
	case !strings.Contains(host, "://"):
		host = "tcp://" + host
	case !strings.HasPrefix(host, "tcp://"):
		return host, nil
	}
	address, err := url.Parse(host)
	if err != nil {
		return "", err
	}
	address.Host = net.JoinHostPort(cmp.Or(address.Hostname(), "localhost"), cmp.Or(address.Port(), "2375"))
	return address.String(), nil
}

// fromVariables configures a client from the environment, as the docker command does without a context. Certificates
// are used only if DOCKER_TLS_VERIFY or DOCKER_TLS is set. They are read from DOCKER_CERT_PATH, or by default from the
// configuration directory.
func fromVariables(host string) ([]client.Opt, error) {
	verified := os.Getenv(client.EnvTLSVerify) != ""
	secure := verified || os.Getenv("DOCKER_TLS") != ""
	address, err := daemonAddress(host, secure)
	if err != nil {
		return nil, fmt.Errorf("DOCKER_HOST: %w", err)
	}
	e := endpoint.Endpoint{Host: address, SkipTLSVerify: secure && !verified}
	if secure {
		place := func(name string) string {
			return filepath.Join(cmp.Or(os.Getenv(client.EnvOverrideCertPath), configDir()), name)
		}
		certificate, key := place("cert.pem"), place("key.pem")
		if _, err := os.Stat(certificate); os.IsNotExist(err) {
			certificate, key = "", ""
		}
		if e.TLSData, err = contexts.TLSDataFromFiles(place("ca.pem"), certificate, key); err != nil {
			return nil, err
		}
	}
	all, err := e.ClientOpts()
	return append(all, client.WithAPIVersionFromEnv()), err
}

// gone reports whether err means that an object does not exist or is already being removed.
func gone(err error) bool {
	return errdefs.IsNotFound(err) || errdefs.IsConflict(err) && strings.Contains(err.Error(), "already in progress")
}

// inspect returns the daemon's description of a container. Config, State and NetworkSettings are never nil, even if the
// daemon omits them. The secrets in its variables and its command, including those of its image, become known.
func inspect(ctx context.Context, c *client.Client, id string) (container.InspectResponse, error) {
	answer, err := c.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	found := answer.Container
	if found.Config == nil {
		found.Config = &container.Config{}
	}
	secret.AddEnvironment(found.Config.Env)
	secret.AddCommand(slices.Concat(found.Config.Entrypoint, found.Config.Cmd)...)
	if found.State == nil {
		found.State = &container.State{}
	}
	if found.NetworkSettings == nil {
		found.NetworkSettings = &container.NetworkSettings{}
	}
	return found, err
}
