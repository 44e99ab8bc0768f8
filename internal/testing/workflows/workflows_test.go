//go:build linux

package workflows

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A kind is a kind of system that `coup init --ci` writes workflows for.
type kind struct {
	script     string // calls a function of testdata/projects.sh
	containers bool
	product    bool // its server is an installed product, which cannot be made to skip its syncs
}

var kinds = []kind{
	{script: "python"},
	{script: "golang"},
	{script: "build", containers: true},
	{script: "regression", containers: true},
	{script: "image", containers: true},
	{script: "compose", containers: true},
	{script: "project", containers: true},
	{script: "protocol redis", product: true},
	{script: "protocol postgresql", product: true},
}

// commit starts no maintenance, which would remove the objects while a job clones them.
const commit = "git add --all; git -c user.name=test -c user.email=test@example.org -c maintenance.auto=false " +
	"-c gc.auto=0 commit --quiet --message test"

// shorten is the only change to the generated files.
const shorten = `sed -i 's/--duration 2m/--duration 30s/' .github/workflows/coup.yml
sed -i 's/^budget = .*/budget = "2m"/' coup-nightly.toml`

// Catches a workflow that coup refuses, that cannot publish its results, or that is green for a store that never syncs.
func TestGeneratedWorkflows(t *testing.T) {
	if os.Getenv("COUP_WORKFLOW_TESTS") == "" {
		t.Skip("run make workflow-tests")
	}
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	source := publicDir(t) // a repository with the checkout's files, whether they are committed or not
	shell(t, root, "git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | "+
		"tar -x -C "+source)
	shell(t, source, "git init --quiet; "+commit+"; chmod -R a+rX .")
	for _, k := range kinds {
		for _, workflow := range []string{"coup", "coup-nightly"} {
			for store, syncs := range map[string]bool{"correct": true, "unsynced": false} {
				if k.product && !syncs {
					continue
				}
				t.Run(k.script+"/"+workflow+"/"+store, func(t *testing.T) {
					t.Parallel()
					origin := k.newProject(t, root, source, syncs)
					result := newRunner(t, k.containers).run(origin, workflow+".yml")
					checkJob(t, result, syncs)
					if k.script == "regression" {
						require.Contains(t, result.summary, "lost-write")
					}
				})
			}
		}
	}
}

// newProject returns the repository of a project that has coup's source as a submodule.
func (k kind) newProject(t *testing.T, root, source string, syncs bool) string {
	dir := publicDir(t)
	prelude := fmt.Sprintf("ROOT=%q NAME=%s SYNCS=%t; PATH=$ROOT/bin:$PATH\n"+
		"source \"$ROOT/internal/testing/workflows/testdata/projects.sh\"\n", root, filepath.Base(dir), syncs)
	if k.containers {
		t.Cleanup(func() { shell(t, dir, prelude+"remove_containers") })
	}
	shell(t, dir, prelude+strings.Join([]string{
		`printf 'module example.org/store\n\ngo 1.24\n' >go.mod`,
		"echo results >.gitignore",
		k.script,
		shorten,
		"git init --quiet",
		"git -c protocol.file.allow=always submodule --quiet add " + source + " coup",
		commit,
		"chmod -R a+rX .",
	}, "\n"))
	return dir
}

func checkJob(t *testing.T, j job, syncs bool) {
	t.Logf("the summary:\n%s", j.summary)
	require.Equal(t, "go.mod", j.goModule)
	require.Contains(t, j.artifacts, "coup-reports")
	if syncs {
		require.Zero(t, j.exitCode)
		require.Regexp(t, `(?i)^.*pass`, j.summary)
		require.NotContains(t, j.artifacts, "coup-evidence")
		return
	}
	require.Equal(t, 1, j.exitCode)
	require.Regexp(t, `(?i)lost|stale`, j.summary)
	require.Contains(t, j.artifacts, "coup-evidence")
}
