package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/judge/doubt"
	"coup/internal/judge/duty"
)

func TestFindIgnoresCaseAndSeparators(t *testing.T) {
	for _, name := range []string{"I9", "i9", "action logs", "Action-Logs", "NOT_LEADER", "not leader"} {
		_, found := Find(name)
		require.True(t, found, name)
	}
	_, found := Find("I99")
	require.False(t, found)
}

// Checkers are named in several packages, and a new one must not go without an explanation.
func TestEveryCheckerIsExplained(t *testing.T) {
	declaration := regexp.MustCompile(`(?m)(?:^\s*(?:const )?Name[A-Z]\w* += |\bChecker: +)"([^"]+)"`)
	var names []string
	for _, pattern := range []string{"checker/*.go", "checker/*/*.go", "internal/run/*/*.go",
		"internal/judge/*/*.go", "internal/campaign/*/*.go", "internal/present/*/*.go",
		"internal/*/*.go", "couptest/*.go"} {
		files, err := filepath.Glob(filepath.Join("..", "..", "..", pattern))
		require.NoError(t, err)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, found := range declaration.FindAllSubmatch(text, -1) {
				if !strings.HasSuffix(file, "_test.go") {
					names = append(names, string(found[1]))
				}
			}
		}
	}
	require.Subset(t, names, []string{checker.NameCrashPoints, checker.NameVotes, "runs", "invariants"})
	for _, m := range checker.Models() {
		names = append(names, m.Name)
	}
	for _, name := range names {
		_, found := Find(name)
		require.True(t, found, "the checker %q needs a row in text.go", name)
	}
}

func TestExcusesAreExplained(t *testing.T) {
	for _, excuse := range duty.Rules() {
		r, found := Find(excuse.ID)
		require.True(t, found, excuse.ID)
		require.NotEmpty(t, excuse.Until, "%s has no end", excuse.ID)
		require.Equal(t, Excuse, r.Kind, "another term hides %s", excuse.ID)
		require.NotContains(t, r.Meaning, "](")
	}
}

func TestDoubtsAreExplained(t *testing.T) {
	for _, d := range doubt.Rules() {
		r, found := Find(d.ID)
		require.True(t, found, d.ID)
		require.Equal(t, Doubt, r.Kind, "another term hides %s", d.ID)
		require.NotContains(t, r.Meaning, "](")
	}
}

// Catches a new line in a verdict's scope that `coup explain` does not know.
func TestGlossaryIsUpToDate(t *testing.T) {
	source, err := os.ReadFile("../../present/report/scope.go")
	require.NoError(t, err)
	labels := regexp.MustCompile(`\badd\("([a-z ]+)"`).FindAllStringSubmatch(string(source), -1)
	require.NotEmpty(t, labels)
	for _, label := range labels {
		_, found := Find(label[1])
		require.True(t, found, "%q needs a row in glossary.go", label[1])
	}
	for form := range otherForms {
		_, found := Find(form)
		require.True(t, found, form)
	}
}
