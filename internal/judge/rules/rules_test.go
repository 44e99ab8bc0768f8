package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/model"
)

func TestFindIgnoresCaseAndSeparators(t *testing.T) {
	for _, name := range []string{"I9", "i9", "action logs", "Action-Logs", "NOT_LEADER", "not leader"} {
		_, found := Find(name)
		require.True(t, found, name)
	}
	_, found := Find("I99")
	require.False(t, found)
}

func TestFindKnowsThePluralsOfTheGlossary(t *testing.T) {
	r, _ := Find("Cells")
	require.Equal(t, "cell", r.Name)
	r, _ = Find("processes")
	require.Equal(t, Checker, r.Kind)
	_, found := Find("I9s")
	require.False(t, found)
}

// Checkers are named in several packages, and a new one must not go without an explanation.
func TestEveryCheckerIsExplained(t *testing.T) {
	declaration := regexp.MustCompile(`(?m)(?:^\s*(?:const )?Name[A-Z]\w* += |\bChecker: +)"([^"]+)"`)
	var names []string
	for _, pattern := range []string{"checker/*.go", "checker/*/*.go", "internal/*/*.go", "internal/*/*/*.go",
		"docker/internal/*/*.go", "nemesis/*.go", "couptest/*.go"} {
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
	for _, m := range model.Models() {
		names = append(names, m.Name)
	}
	for _, name := range names {
		_, found := Find(name)
		require.True(t, found, "the checker %q needs a row in text.go", name)
	}
}

func TestExcusesAreExplained(t *testing.T) {
	for _, excuse := range excuses.Rules() {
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

func TestSignaturesAndFaultsAreExplained(t *testing.T) {
	signature, _ := Find("lost write")
	require.Equal(t, "An acknowledged write was lost.", signature.Meaning)
	fault, _ := FindFault("kill-all")
	require.Contains(t, fault.Meaning, "Kill all nodes")
	_, found := FindFault("kill-none")
	require.False(t, found)
}

// printedLabels returns the labels of the lines in verdicts and reports, and the guarantees and conditions in them, as
// far as their source spells them out.
func printedLabels(t *testing.T) (labels []string) {
	const labeledLine = `Label(?::| =) |(?:Scope|Failure)Line\{+|%-7s [^"]*", `
	for pattern, before := range map[string]string{
		"command/terminal/*.go":      labeledLine,
		"campaign/bugreport/*.go":    labeledLine,
		"results/*/*.go":             labeledLine,
		"command/*.go":               labeledLine,
		"results/report/scope.go":    `\badd\(`,
		"results/overview/*.go":      `\bfact\(`,
		"results/failurerecord/*.go": `\bState = `,
		"../checker/guarantee/*.go":  `\t\t\{`,
		"../checker/*/*.go":          `\b(?:NoteSchedule|LeaderExit) += `,
	} {
		label := regexp.MustCompile(`(?:` + before + `)"([a-z -]+)"`)
		files, err := filepath.Glob("../../" + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, found := range label.FindAllSubmatch(source, -1) {
				labels = append(labels, string(found[1]))
			}
		}
	}
	return labels
}

// Catches a new line in a verdict or report that `coup explain` does not know.
func TestGlossaryIsUpToDate(t *testing.T) {
	labels := printedLabels(t)
	require.Subset(t, labels, []string{"injected", "less likely", "repeat", "last good", "back", "sticky",
		"episodes", "schedule"})
	for _, label := range labels {
		_, found := Find(label)
		assert.True(t, found, "%q needs a row in glossary.go", label)
	}
	for form := range otherForms {
		_, found := Find(form)
		require.True(t, found, form)
	}
}
