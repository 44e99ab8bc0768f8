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

// calls returns the make targets that a CI configuration calls, in alphabetical order.
func calls(text string) []string {
	var targets []string
	for _, found := range regexp.MustCompile(`(?m)^\s*- (?:run: )?make ([a-z-]+)`).FindAllStringSubmatch(text, -1) {
		targets = append(targets, found[1])
	}
	slices.Sort(targets)
	return targets
}

// Catches a job that calls a target which the Makefile lacks, and a check that only one CI service runs.
func TestServicesCallTheSameTargets(t *testing.T) {
	var workflows strings.Builder
	for _, name := range []string{"ci", "nightly", "soak"} {
		workflows.WriteString(read(t, ".github/workflows/"+name+".yml"))
	}
	github, gitlab := calls(workflows.String()), calls(read(t, ".gitlab-ci.yml"))
	require.Equal(t, []string{"cluster-tests", "crash-tests", "lint", "nightly", "run", "seeded-tests", "soak",
		"sweep", "test"}, github)
	require.Equal(t, github, gitlab)
	for _, target := range github {
		require.Regexp(t, "(?m)^"+target+":", read(t, "Makefile"))
	}
}

// steps returns the commands of a job in order, except those that prepare the machine or show results.
func steps(t *testing.T, commands ...string) (all []string) {
	t.Helper()
	for _, c := range commands {
		if strings.HasPrefix(c, "make ") || strings.HasPrefix(c, "examples/") {
			all = append(all, c)
		}
	}
	require.NotEmpty(t, all)
	return all
}

// Catches a job that does less on one CI service than on the other, or runs a step before its prerequisite.
func TestJobsHaveTheSameSteps(t *testing.T) {
	var gitlab map[string]yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(read(t, ".gitlab-ci.yml")), &gitlab))
	for file, jobs := range map[string][]string{"ci": {"test", "clusters", "search", "run"},
		"nightly": {"nightly"}, "soak": {"soak"}} {
		var github struct {
			Jobs map[string]struct {
				Steps []struct{ Run string }
			}
		}
		require.NoError(t, yaml.Unmarshal([]byte(read(t, ".github/workflows/"+file+".yml")), &github))
		for _, job := range jobs {
			var commands []string
			for _, step := range github.Jobs[job].Steps {
				commands = append(commands, step.Run)
			}
			var same struct{ Script []string }
			node := gitlab[job]
			require.NoError(t, node.Decode(&same))
			require.Equal(t, steps(t, commands...), steps(t, same.Script...), job)
		}
	}
}

// Catches a step that tests a package which has moved, and so always fails.
func TestStepsNamePackagesThatExist(t *testing.T) {
	packages := 0
	for _, name := range []string{".github/workflows/ci.yml", ".github/workflows/nightly.yml",
		".gitlab-ci.yml", "Makefile"} {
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

// Catches cluster tests that never run because their package is new or has moved.
func TestAllPackagesWithClustersAreTested(t *testing.T) {
	t.Parallel()
	starts := regexp.MustCompile(`(?m)^func Test\w+In(?:Docker|Namespaces)\(`)
	var with []string
	require.NoError(t, filepath.WalkDir(root, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err == nil && starts.MatchString(read(t, name)) {
			with = append(with, "./"+filepath.ToSlash(filepath.Dir(name)))
		}
		return err
	}))
	slices.Sort(with)
	recipe := regexp.MustCompile(`(?m)^cluster-tests:.*\n((?:\t.*\n)+)`).FindStringSubmatch(read(t, "Makefile"))
	require.NotNil(t, recipe)
	require.ElementsMatch(t, slices.Compact(with), regexp.MustCompile(`\./[a-z0-9/]+`).FindAllString(recipe[1], -1))
}

// Catches a test that never runs, because make test omits its package and make cluster-tests does not select it.
func TestOmittedPackagesHaveOnlyClusterTests(t *testing.T) {
	t.Parallel()
	omitted := regexp.MustCompile(`(?m)^CLUSTERS_ONLY = (.+)`).FindStringSubmatch(read(t, "Makefile"))
	require.NotNil(t, omitted)
	tests := regexp.MustCompile(`(?m)^func (Test|Example|Fuzz)\w*`)
	for dir := range strings.FieldsSeq(omitted[1]) {
		files, err := fs.Glob(os.DirFS(root), dir+"/*_test.go")
		require.NoError(t, err)
		require.NotEmpty(t, files, dir)
		for _, file := range files {
			for _, test := range tests.FindAllString(read(t, file), -1) {
				require.Regexp(t, `(In(Docker|Namespaces)| TestMain)$`, test, "remove %s from CLUSTERS_ONLY in the Makefile", dir)
			}
		}
	}
}

// Catches a file that GitLab rejects because a job refers to a missing stage or template, and one that runs everything
// twice on each push to a merge request.
func TestGitLabJobsAreWhole(t *testing.T) {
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
	require.Equal(t, 6, jobs)
}
