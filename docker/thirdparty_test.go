package docker

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakenode"
)

// imageSoftware is software with files and environment variables. If image is set, its nodes use that image.
type imageSoftware struct {
	fakenode.System
	image string
}

func (s imageSoftware) Traits() cluster.Traits {
	return cluster.Traits{Containers: s.image != "", Port: 8080, Ports: []int{9090}, Services: []string{"ledger"}}
}

func (s imageSoftware) Process(l cluster.Launch) (cluster.Process, error) {
	p := cluster.Process{
		Arguments: []string{"--id", l.ID, "--listen-http", ":8080", "--data", l.Data,
			"--extra", filepath.Join(l.Kept, "shop.conf")},
		Environment: []string{"COLOUR=red"}, Files: map[string][]byte{"shop.conf": []byte("I am " + l.ID)},
	}
	if l.Begins == cluster.Auxiliary && s.image == "" {
		p.Program = built.node
	}
	if s.image != "" {
		p.Image, p.User = s.image, "1000"
	}
	return p, nil
}

// Catches dropped files and variables, an image whose user cannot write, names that do not resolve, and a restart that
// loses the data, the port or a cut.
func TestFilesEnvironmentAndImagesInDocker(t *testing.T) {
	engine := needDocker(t)
	made := image{name: "shop", program: built.node, architecture: runtime.GOARCH, command: []string{"/shop"}}
	tag, err := made.ensure(t.Context(), engine, func(string, ...any) {})
	require.NoError(t, err)
	defer func() { _, _ = engine.ImageRemove(t.Context(), tag, client.ImageRemoveOptions{}) }()
	for name, image := range map[string]string{"program": "", "image": tag} {
		t.Run(name, func(t *testing.T) {
			c := startSoftware(t, imageSoftware{image: image}, cluster.Options{Nodes: 2})
			n := c.Nodes()[0]
			first := ask(t, n)
			ask(t, c.Nodes()[1])
			require.Equal(t, "n1", first.ID)
			require.Contains(t, n.Further.ByPort(), "9090")
			found, err := inspect(t.Context(), engine, c.All()[0].Host.id)
			require.NoError(t, err)
			require.Contains(t, found.Config.Env, "COLOUR=red")
			files, err := contents(t.Context(), engine, c.All()[0].Host.id, filepath.Dir(first.Extra))
			require.NoError(t, err)
			require.Equal(t, "I am n1", string(files["shop.conf"]))

			fetch := func(name string) int {
				answer, err := http.Get(n.ClientURL + "/fetch?url=http://" + name + ":8080/")
				require.NoError(t, err)
				return answer.StatusCode
			}
			named := func() int { return fetch("n2") }
			require.Equal(t, http.StatusOK, named())
			require.Equal(t, http.StatusOK, fetch("ledger"), "a service runs beside the nodes")
			require.Len(t, c.Nodes(), 2)
			toLedger := []cluster.Link{{From: "n1", To: "ledger"}}
			require.NoError(t, c.Cut(t.Context(), toLedger))
			require.NotEqual(t, http.StatusOK, fetch("ledger"), "a link to a service is cut")
			require.NoError(t, c.Restore(t.Context(), toLedger))
			require.NoError(t, c.Kill(t.Context(), "ledger"))
			require.NotEqual(t, http.StatusOK, fetch("ledger"))
			require.NoError(t, c.Restart(t.Context(), "ledger"))
			require.Eventually(t, func() bool { return fetch("ledger") == http.StatusOK }, 30*time.Second, 50*time.Millisecond)
			require.NoError(t, c.Cut(t.Context(), []cluster.Link{{From: "n2", To: "n1"}}))
			require.NoError(t, c.Kill(t.Context(), "n1"))
			_, err = http.Get(n.ClientURL)
			require.ErrorContains(t, err, "refused", "nobody serves there")
			require.NoError(t, c.Restart(t.Context(), "n1"))
			require.Equal(t, 2, ask(t, n).Lives)
			require.NotEqual(t, http.StatusOK, named(), "the link is still cut")
			program := map[string]string{"program": "/raftnode", "image": "/shop"}[name]
			command := func(words ...string) (string, error) {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				return c.Command(ctx, "n1",
					func(l cluster.Launch) []string { return append([]string{program, "say"}, append(words, l.ID)...) })
			}
			output, err := command("0")
			require.NoError(t, err)
			require.Equal(t, "n1 red\n", output, "it has the node's variables")
			var failed *cluster.CommandError
			_, err = command("3")
			require.ErrorAs(t, err, &failed)
			require.Equal(t, "exit status 3", failed.Exit)
			require.Equal(t, "a complaint", failed.Wrote)
			_, err = command("hang")
			require.ErrorContains(t, err, "did not finish in time")
			program = "/nothing"
			_, err = command("0")
			require.ErrorAs(t, err, &failed, "nothing was run: %v", err)
			require.NoError(t, c.Collect(t.Context(), true))
			lives, err := filepath.Glob(filepath.Join(c.Options.Dir, "nodes/n1/data/lives"))
			if image != "" {
				lives, err = filepath.Glob(filepath.Join(c.Options.Dir, "nodes/n1/data/coup/data/lives"))
			}
			require.NoError(t, err)
			require.Len(t, lives, 1)
		})
	}
}

// Catches a bare Docker error where the message could name the command that fixes it.
func TestAMissingImageIsNamedInDocker(t *testing.T) {
	needDocker(t)
	_, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(t.Context(), cluster.Options{
		Run: fmt.Sprintf("missing-%d", os.Getpid()), Nodes: 1, Software: imageSoftware{image: "coup/nobody-made-this"},
		Dir: t.TempDir(),
	})
	require.ErrorContains(t, err, "docker pull coup/nobody-made-this")
}
