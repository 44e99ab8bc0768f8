//go:build linux

package manual

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/testing/incidental"
)

const root = "../../.."

var (
	// program matches the start of a command. Tests in cmd/raftnode run the commands of raftnode's manual.
	program = `(?:(?:\S*bin/)?(?:coup|make|measure|sim\.test|peers) [a-z-]|go (?:run|test|build|mod|install) |` +
		`git bisect |sudo docs/)`
	// inBlock matches a command in an indented block or in a workflow, and inSpan one in a code span.
	inBlock = `^(?:    |\s+- run: )((?:\$ )?(?:\S*machines \d |.*\| |[A-Z_]+=\S+ )*` + program + `.*)$`
	inSpan  = "`((?:[A-Z]+=\\S+ )?(?:bin/)?coup\\s[a-z]+\\s[^`]+)`"
	command = regexp.MustCompile("(?m)" + inBlock + "|" + inSpan)

	// verdicts has a pattern for what coup must print with an exit code, because a panic or a shell error exits with
	// the same codes.
	verdicts = map[int]string{1: `(?m)^(VIOLATION|seed \d+  violation)`, 2: `(?i)inconclusive|time budget ran out`}
)

func TestCommandsOfTheManual(t *testing.T) {
	if os.Getenv("COUP_MANUAL") == "" {
		t.Skip("make manual-tests runs this test")
	}
	tested := targetsOfCI(t)
	for _, page := range pages(t) {
		lines := slices.DeleteFunc(commands(read(t, page)), func(line string) bool { return runByCI(line, tested) })
		if len(lines) > 0 {
			t.Run(strings.ReplaceAll(strings.TrimPrefix(page, "docs/"), "/", "-"), func(t *testing.T) {
				t.Parallel()
				follow(t, page, lines)
			})
		}
	}
}

// Catches an edit of the manual that would make the test above fail, which takes too long for every change.
func TestRulesAreUpToDate(t *testing.T) {
	placeholder := regexp.MustCompile(` [A-Z]+(\.\.\.)?( |$)`)
	used := map[string]bool{}
	for _, page := range pages(t) {
		for _, line := range commands(read(t, page)) {
			shown, _, _ := strings.Cut(line, " # ")
			script := shown
			for _, r := range matching(page, line) {
				used[r.match] = true
				script = strings.NewReplacer(r.replace...).Replace(script)
				if r.skip != "" {
					script = ""
				}
			}
			if placeholder.MatchString(shown) && placeholder.MatchString(script) {
				t.Errorf("%s: no rule replaces the placeholder in %q", page, line)
			}
		}
	}
	for _, r := range rules {
		if !used[r.match] {
			t.Errorf("no command matches the rule %q", r.match)
		}
	}
}

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(text)
}

// pages lists the manual, except for the generated reference, and the tutorials, which package tutorials follows.
func pages(t *testing.T) []string {
	all := []string{"README.md", "CONTRIBUTING.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		for _, path := range found {
			all = append(all, strings.TrimPrefix(path, root+"/"))
		}
	}
	return slices.DeleteFunc(all, regexp.MustCompile(`^docs/(\w+/cli\.md|tutorials/)`).MatchString)
}

// commands returns the commands of a page, each on one line and with its comment.
func commands(text string) (lines []string) {
	for _, found := range command.FindAllStringSubmatch(strings.ReplaceAll(text, "\\\n", ""), -1) {
		lines = append(lines, strings.Join(strings.Fields(found[1]+found[2]), " "))
	}
	return lines
}

// targetsOfCI returns the targets of make that the workflows, .ci/run and the nightly job call. The nightly job
// includes the commands of the README, which .ci/bare runs.
func targetsOfCI(t *testing.T) (targets []string) {
	_, nightly, _ := strings.Cut(read(t, "internal/tools/make/tests.mk"), "\nlong-tests:")
	require.NotEmpty(t, nightly)
	nightly, _, _ = strings.Cut(nightly, "\n\n")
	text := nightly + read(t, "README.md") + read(t, ".ci/run") + read(t, ".github/workflows/ci.yml") +
		read(t, ".github/workflows/nightly.yml")
	call := regexp.MustCompile(`(?m)^\s*(?:- run: |\w+=\S+ )*(?:make|\$\(MAKE\)) ([a-z-]+)`)
	for _, found := range call.FindAllStringSubmatch(text, -1) {
		targets = append(targets, found[1])
	}
	return targets
}

// runByCI reports whether line calls make, and only with the given targets.
func runByCI(line string, targets []string) bool {
	found := regexp.MustCompile(`^(?:\$ )?make(?: -C coup)?((?: [a-z][a-z-]*)+)`).FindStringSubmatch(line)
	return found != nil && !slices.ContainsFunc(strings.Fields(found[1]), func(target string) bool {
		return !slices.Contains(targets, target)
	})
}

func matching(page, line string) []rule {
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(page + ": " + line) }
	return slices.DeleteFunc(slices.Clone(rules), func(r rule) bool {
		return !matches(r.match) || r.unless != "" && matches(r.unless)
	})
}

// follow executes the commands of one page.
func follow(t *testing.T, page string, lines []string) {
	dir, temporary := t.TempDir(), t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(temporary), 0o755)) // for nodes that run as another user
	checkout, err := filepath.Abs(root)
	require.NoError(t, err)
	shell := func(t *testing.T, script string) (code int, output string) {
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		defer cancel()
		c := exec.CommandContext(ctx, "bash", "-ec", `. "$ROOT/internal/testing/manual/testdata/fixtures.sh"`+"\n"+script)
		c.Dir = dir
		c.Env = append(os.Environ(), "ROOT="+checkout, "PAGE="+filepath.Join(checkout, page), "TMPDIR="+temporary,
			"PATH="+checkout+"/bin:"+os.Getenv("PATH"), "DISPLAY=", "WAYLAND_DISPLAY=", "MAKEFLAGS=")
		c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGINT) }
		c.WaitDelay = time.Minute
		out, err := c.CombinedOutput()
		require.NotNil(t, c.ProcessState, err)
		return c.ProcessState.ExitCode(), string(out)
	}
	prepared := map[string]bool{}
	for _, line := range lines {
		t.Run(line, func(t *testing.T) {
			script, _, _ := strings.Cut(strings.TrimPrefix(line, "$ "), " # ")
			script, fallback, hasFallback := strings.Cut(script, " || ")
			exits, prints, in := []int{0}, "", "."
			matched := matching(page, line)
			for _, r := range matched {
				if r.skip != "" {
					t.Skip(r.skip)
				}
				if r.needs != "" {
					if code, _ := shell(t, r.needs); code != 0 {
						t.Skipf("this machine fails the check `%s`", r.needs)
					}
				}
			}
			for _, r := range matched {
				if r.fixture != "" && !prepared[r.fixture] {
					prepared[r.fixture] = true
					code, out := shell(t, r.fixture)
					require.Zero(t, code, "%s\n%s", r.fixture, out)
				}
				if r.partly != "" {
					t.Log("not run in full: " + r.partly)
				}
				script = strings.TrimSpace(strings.NewReplacer(r.replace...).Replace(script) + " " + r.add)
				if r.exits != nil {
					exits = r.exits
				}
				prints, in = cmp.Or(r.prints, prints), cmp.Or(r.in, in)
			}
			if hasFallback {
				script += " || " + fallback
			}
			begun := time.Now()
			code, out := shell(t, "cd "+in+"\n"+script)
			t.Logf("%s\nexit code %d", script, code)
			accused := code == record.Violation.ExitCode() || code == record.Unavailable.ExitCode()
			mayMeetBug := slices.ContainsFunc(matched, func(r rule) bool { return r.mayMeetBug })
			if accused && mayMeetBug && !slices.Contains(exits, code) {
				links, err := incidental.Explain(filepath.Join(dir, in, "results", "runs"), begun)
				require.NoError(t, err, out)
				t.Logf("known bug: %s", strings.Join(links, ", "))
				return
			}
			require.True(t, slices.Contains(exits, code), "want an exit code in %v:\n%s", exits, out)
			for _, pattern := range []string{verdicts[code], prints} {
				require.True(t, regexp.MustCompile(pattern).MatchString(out), "the output lacks %s:\n%s", pattern, out)
			}
		})
	}
}
