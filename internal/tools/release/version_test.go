package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	stamp "coup/internal/version"
)

// Catches a make build whose programs differ from those of a release.
func TestBuildFlagsAreUpToDate(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	require.NoError(t, err)
	require.Contains(t, string(makefile), "\nRELEASE_FLAGS = "+stamp.BuildFlags+"\n")
}

// Catches a package version that apt sorts after its successor.
func TestDebianVersionOrder(t *testing.T) {
	old, recent := time.Unix(1_700_000_000, 0), time.Unix(1_800_000_000, 0)
	_, missing := exec.LookPath("dpkg")
	last := ""
	for _, c := range []struct {
		version string
		tagged  bool
		made    time.Time
		want    string
	}{
		{"ff00ff0", false, old, "0~git20231114221320.ff00ff0"},
		{"0123456", false, recent, "0~git20270115080000.0123456"},
		{"v0.1.0-rc1", true, old, "0.1.0~rc1"},
		{"0.1.0-rc1-3-gabcdef0", true, old, "0.1.0~rc1+3.gabcdef0"},
		{"0.1.0-rc.2", true, old, "0.1.0~rc.2"},
		{"0.1.0", true, old, "0.1.0"},
		{"0.1.0-2-gff00ff0", true, old, "0.1.0+2.gff00ff0"},
		{"0.1.0-12-g00ff00f-dirty", true, old, "0.1.0+12.g00ff00f.dirty"},
		{"0.1.1~rc1", true, old, "0.1.1~rc1"},
		{"0.1.1", true, old, "0.1.1"},
	} {
		got := debianVersion(c.version, c.tagged, c.made)
		require.Equal(t, c.want, got)
		if last != "" && missing == nil {
			sorted := exec.Command("dpkg", "--compare-versions", last, "lt", got).Run()
			require.NoError(t, sorted, "%s before %s", last, got)
		}
		last = got
	}
}

// A CI job may keep a module cache inside the checkout. Catches `make` fuzzing the packages in that cache.
func TestMakeUsesOnlyTrackedFiles(t *testing.T) {
	makefile, err := filepath.Abs("../../../Makefile")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{
		"bin/go":                   "#!/bin/sh\necho go \"$@\"\n",
		"own/own_test.go":          "package own\n\nfunc FuzzOwn() {}\n",
		"cache/other@v1/o_test.go": "package other\nfunc  FuzzOther() {}\n",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o755))
	}
	content, err := os.ReadFile(makefile)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("Makefile", content, 0o644))
	const included = "internal/tools/make"
	require.NoError(t, os.CopyFS(included, os.DirFS(filepath.Join(filepath.Dir(makefile), included))))
	here, err := os.Getwd()
	require.NoError(t, err)
	path := []string{"PATH=" + filepath.Join(here, "bin") + ":" + os.Getenv("PATH")}
	run(t, ".", nil, "git", "init", "-q")
	run(t, ".", nil, "git", "add", "Makefile", "own")
	out := run(t, ".", path, "make", "fuzz")
	require.Contains(t, out, "go test ./own")
	require.NotContains(t, out, "FuzzOther")
}

// Catches a page in an installed package that links to a file which only the repository has.
func TestPackagedFilesAreUpToDate(t *testing.T) {
	t.Chdir("../../..")
	files, err := documents()
	require.NoError(t, err)
	packed := map[string]bool{}
	for _, f := range files {
		for name := f.name; name != "."; name = path.Dir(name) {
			packed[name] = true
		}
	}
	links := 0
	for _, f := range files {
		if path.Ext(f.name) != ".md" {
			continue
		}
		prose := regexp.MustCompile("(?ms)^```.*?^```").ReplaceAll(f.content, nil) // a generic call looks like a link
		for _, link := range regexp.MustCompile(`\]\(([^):#]+)[)#]`).FindAllSubmatch(prose, -1) {
			links++
			if to := path.Join(path.Dir(f.name), string(link[1])); !packed[to] {
				t.Errorf("%s leads to %s: name it without a link, or add it to documents", f.name, to)
			}
		}
	}
	require.Greater(t, links, 100)
	require.True(t, packed["examples/redis/redis.toml"], "earlier packages had it there")
}

// git refuses a checkout of another user, and so does the go command. Catches `make` stopping there, or building
// programs without a commit silently.
func TestMakeBuildsWithoutTheCommit(t *testing.T) {
	path := []string{"PATH=" + fakePrograms(t, map[string]string{
		"go":  "echo linux; echo go \"$@\" with \"$GOFLAGS\" >&2",
		"git": "echo 'fatal: detected dubious ownership' >&2; exit 128",
	}), "GOFLAGS=", "MAKEFLAGS="}
	out := run(t, "../../..", path, "make", "build")
	require.Regexp(t, "go build .* with .*-buildvcs=false", out)
	require.Contains(t, out, "cannot record their commit, because git says: fatal: detected dubious ownership")
}

// fakePrograms writes shell scripts by name, and returns a PATH in which they come first.
func fakePrograms(t *testing.T, scripts map[string]string) string {
	dir := t.TempDir()
	for name, script := range scripts {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	return dir + ":" + os.Getenv("PATH")
}
