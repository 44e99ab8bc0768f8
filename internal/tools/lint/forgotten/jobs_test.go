package forgotten

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(data)
}

// ciSteps returns the steps in a list of .ci/run, such as REQUIRED.
func ciSteps(t *testing.T, list string) []string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^` + list + `=\((.*)\)$`).FindStringSubmatch(read(t, ".ci/run"))
	require.NotNil(t, found, list)
	return strings.Fields(found[1])
}

// calledSteps returns the steps of .ci/run that CI configurations call.
func calledSteps(t *testing.T, files ...string) (steps []string) {
	t.Helper()
	// A job names its steps in its command, or in a row of its matrix.
	call := regexp.MustCompile(`(?m)^\s*- (?:(?:run: )?(?:sudo .* )?\.ci/run|steps:|STEPS:) ([a-z ]+)$`)
	for _, file := range files {
		text := read(t, file)
		require.NotRegexp(t, `(?m)^\s*- (run: )?(make|go) `, text, "%s: add a step to .ci/run, and call that", file)
		for _, found := range call.FindAllStringSubmatch(text, -1) {
			steps = append(steps, strings.Fields(found[1])...)
		}
	}
	return steps
}

// Catches a step that a CI service omits, repeats or misspells, and a check that exists only in a workflow.
func TestServicesRunEveryStep(t *testing.T) {
	steps := slices.Concat(ciSteps(t, "REQUIRED"), ciSteps(t, "OPTIONAL"))
	var defined []string
	for _, found := range regexp.MustCompile(`(?m)^step_([a-z]+)\(\)`).FindAllStringSubmatch(read(t, ".ci/run"), -1) {
		defined = append(defined, found[1])
	}
	require.ElementsMatch(t, steps, defined)
	require.ElementsMatch(t, steps,
		calledSteps(t, ".github/workflows/ci.yml", ".github/workflows/nightly.yml", ".github/workflows/soak.yml"))
	// GitLab has no runners for the other platforms.
	require.ElementsMatch(t, steps, append(calledSteps(t, ".gitlab-ci.yml"), "portable"))
}

// Catches a step that tests a package which has moved, and so always fails.
func TestStepsNamePackagesThatExist(t *testing.T) {
	packages := 0
	included, err := fs.Glob(os.DirFS(root), "internal/tools/make/*.mk")
	require.NoError(t, err)
	require.NotEmpty(t, included)
	for _, name := range append(included, ".ci/run", "Makefile") {
		for _, line := range regexp.MustCompile(`(?m)go (?:test|run|build|vet) .*$`).FindAllString(read(t, name), -1) {
			for _, path := range regexp.MustCompile(`(?:^| )(\./[a-z0-9/_-]+[a-z0-9])(?: |$)`).FindAllStringSubmatch(
				strings.ReplaceAll(line, " ", "  "), -1) {
				if _, err := os.Stat(filepath.Join(root, path[1])); err != nil {
					require.DirExists(t, filepath.Join(root, "raftlab/bench", path[1]), "%s: %s", name, line) // a separate module
				}
				packages++
			}
		}
	}
	require.Greater(t, packages, 10)
}

// Catches a file that GitLab rejects because a job refers to a missing stage or template, one that runs everything
// twice on each push to a merge request, and a timeout under default, which GitLab ignores.
func TestGitLabJobsAreValid(t *testing.T) {
	var file map[string]yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(read(t, ".gitlab-ci.yml")), &file))
	var stages []string
	stagesOf := file["stages"]
	require.NoError(t, stagesOf.Decode(&stages))
	var workflow struct{ Rules []struct{ If, When string } }
	runs := file["workflow"]
	require.NoError(t, runs.Decode(&workflow))
	require.Contains(t, workflow.Rules, struct{ If, When string }{
		`$CI_PIPELINE_SOURCE == "push" && $CI_OPEN_MERGE_REQUESTS`, "never"})
	var defaults map[string]any
	node := file["default"]
	require.NoError(t, node.Decode(&defaults))
	require.NotContains(t, defaults, "timeout")
	jobs := 0
	for name, node := range file {
		if slices.Contains([]string{"default", "stages", "variables", "workflow"}, name) {
			continue
		}
		var job struct {
			Stage, Extends string
			Script         []string
		}
		require.NoError(t, node.Decode(&job), name)
		if job.Extends != "" {
			require.Contains(t, file, job.Extends, name)
		}
		if !strings.HasPrefix(name, ".") {
			jobs++
			require.Contains(t, stages, job.Stage, name)
			require.NotEmpty(t, job.Script, name)
		}
	}
	require.Equal(t, 8, jobs)
}
