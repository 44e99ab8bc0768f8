package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test runs the commands of the guide as printed: kubectl as an administrator, and coup as the user who gets the
// Role. The pods run etcd, and the client is the one that `coup init` writes for it.
func TestTheGuideInKubernetes(t *testing.T) {
	n := newNamespace(t, "test")
	program, err := build(t.Context(), etcd)
	require.NoError(t, err)
	n.deploy("etcd", program, n.read("examples/kubernetes/etcd.yaml", "app: etcd", "app: orders"))

	bin, err := filepath.Abs("bin")
	require.NoError(t, err)
	dir := t.TempDir()
	asUser := func(line string) string {
		c := exec.Command(kube.path("user"), "sh", "-c", line)
		c.Dir = dir
		c.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "COUP_HELPER_IMAGE="+helperImage)
		return n.output(c)
	}
	asUser(`coup init --protocol etcd && grep '^client' coup.toml >orders.toml`)

	commands := regexp.MustCompile(`(?m)^    ((kubectl|coup) .*)$`).FindAllStringSubmatch(
		n.read("docs/guides/kubernetes.md", "USER", "user"), -1)
	ran := false
	for _, found := range commands {
		switch line := found[1]; {
		case found[2] == "kubectl":
			n.output(admin("sh", "-c", line))
		case strings.HasPrefix(line, "coup run "):
			require.Regexp(t, `(?m)^PASS `, asUser(line+" --duration "+duration.String()))
			ran = true
		default:
			asUser(line)
		}
	}
	require.True(t, ran, "the guide shows no run")
}
