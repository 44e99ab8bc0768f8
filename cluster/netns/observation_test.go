//go:build linux

package netns

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/outside"
	"coup/internal/testing/fakenode"
	"coup/systems"
)

// observedProgram starts its nodes as a system does that declares `broken` messages.
type observedProgram struct {
	fakenode.System
	arguments []string
}

func (o observedProgram) Process(l cluster.Launch) (cluster.Process, error) {
	server := systems.Server{Exits: systems.ExitPatterns{Broken: []string{"broken"}},
		Arguments: func(cluster.Launch) []string { return o.arguments }}
	return server.Process(l)
}

// Catches an observation that fails a call, or changes the format of the output.
func TestProgramsDoNotNoticeTheirObservationInNamespaces(t *testing.T) {
	needNamespaces(t)
	sources, err := filepath.Abs("testdata/observed")
	require.NoError(t, err)
	binary := filepath.Join(t.TempDir(), "observed")
	for _, language := range []struct{ build, run []string }{
		{[]string{"go", "build", "-o", binary, sources + "/go"}, []string{binary}},
		{[]string{"cc", "-o", binary, sources + "/observed.c"}, []string{binary}},
		{[]string{"python3", "--version"}, []string{"python3", sources + "/observed.py"}},
	} {
		t.Run(language.build[0], func(t *testing.T) {
			if _, err := exec.LookPath(language.build[0]); err != nil {
				t.Skip(err)
			}
			out, err := exec.Command(language.build[0], language.build[1:]...).CombinedOutput()
			require.NoError(t, err, string(out))
			t.Chdir(t.TempDir())
			alone := exec.Command(language.run[0], language.run[1:]...)
			want, err := alone.Output()
			require.NoError(t, err)
			require.Contains(t, string(want), "failed=0")

			started, err := Start(outside.WithWatch(t.Context(), nil), cluster.Options{Nodes: 1, Dir: t.TempDir(),
				Binary: alone.Path, Software: observedProgram{arguments: language.run[1:]}})
			require.NoError(t, err)
			c := started.(*local)
			defer func() { require.NoError(t, c.Close(context.Background())) }()
			require.Eventually(t, func() bool { return len(c.Unexpected()) == 1 }, time.Minute, 10*time.Millisecond)
			require.Equal(t, []string{strings.TrimSpace(string(want))}, c.Unexpected()[0].Log)
			require.Equal(t, language.build[0] == "go", len(c.Unseen()) == 0)
		})
	}
}
