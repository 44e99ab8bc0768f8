package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/internal/seeds"
)

const header = `rule: nothing is acknowledged in vain
detector: linearizability
budget: 45s
hidden: it is too quick

`

const change = `--- a/word.go
+++ b/word.go
@@ -1,3 +1,3 @@
 package word
 
-const Word = "right"
+const Word = "wrong"
`

func TestParse(t *testing.T) {
	m, err := parsePatch("word", []byte(header+change))
	require.NoError(t, err)
	require.Equal(t, "nothing is acknowledged in vain", m.Rule)
	require.Equal(t, 45*time.Second, m.Budget)
	require.Equal(t, "it is too quick", m.Hidden)
	require.False(t, m.Liveness())
	m, err = parsePatch("word", []byte("rule: L3: all comes\ndetector: disk\n"+change))
	require.NoError(t, err)
	require.True(t, m.Liveness())
}

func TestParseRefuses(t *testing.T) {
	for name, text := range map[string]string{
		"it changes no file":             header,
		"must give the rule":             change,
		"the header keys are rule":       "rul: x\n" + header + change,
		"budget":                         "budget: soon\n" + change,
		"not a unified diff":             header + "--- a/x\n+++ b/x\n@@ -1,3 +1,3 @@\n one\n",
		"must give a detector":           "rule: x\n" + change,
		"or else say benign":             "benign: true\n" + header + change,
		"hidden applies only to a bug":   "rule: x\ndetector: y\nhidden: z\nsweep: no\n" + change,
		"the reason is missing":          "rule: x\ndetector: y\nhidden:\n" + change,
		"unexplored: the":                "rule: x\ndetector: y\nunexplored:\n" + change,
		"unplayed: the":                  "rule: x\ndetector: y\nunplayed:\n" + change,
		"unplayed applies only to a bug": "rule: x\ndetector: y\nunplayed: z\nsweep: no\n" + change,
	} {
		_, err := parsePatch("word", []byte(text))
		require.ErrorContains(t, err, name)
	}
}

func TestOverlayChangesACopyOnly(t *testing.T) {
	root, dir := t.TempDir(), t.TempDir()
	source := "package word\n\nconst Word = \"right\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(root, "word.go"), []byte(source), 0o600))
	m, err := parsePatch("word", []byte(header+change))
	require.NoError(t, err)
	_, err = m.overlay(root, dir)
	require.NoError(t, err)
	patched, err := os.ReadFile(filepath.Join(dir, "word-0.go"))
	require.NoError(t, err)
	require.Equal(t, "package word\n\nconst Word = \"wrong\"\n", string(patched))
	untouched, err := os.ReadFile(filepath.Join(root, "word.go"))
	require.NoError(t, err)
	require.Equal(t, source, string(untouched))
}

func TestOverlayRefusesAPatchThatNoLongerFits(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "word.go"), []byte("package word\n\nconst Word = \"moved\"\n"),
		0o600))
	m, err := parsePatch("word", []byte(header+change))
	require.NoError(t, err)
	_, err = m.overlay(root, t.TempDir())
	require.ErrorContains(t, err, "no longer applies to word.go")
}

func TestAMutantForTheSimulatorAlone(t *testing.T) {
	m, err := parsePatch("word", []byte("rule: x\ndetector: I4\nsource: somewhere\nsweep: --nodes 3\n"+change))
	require.NoError(t, err)
	require.Empty(t, m.Hidden)
	require.Equal(t, defaultBudget, m.Budget)
	require.Equal(t, []string{"--nodes", "3"}, m.Sweep)
	m, err = parsePatch("word", []byte("rule: x\nbenign: true\n"+change))
	require.NoError(t, err)
	require.True(t, m.Benign)
}

// Catches a patch that is rejected because lines were added above it, and one that is applied in the wrong place.
func TestAPatchFollowsItsLines(t *testing.T) {
	m, err := parsePatch("word", []byte(header+change))
	require.NoError(t, err)
	for source, want := range map[string]string{
		"// one\n// two\npackage word\n\nconst Word = \"right\"\n": "// one\n// two\npackage word\n\nconst Word = \"wrong\"\n",
		"// one\npackage word\n\nconst Word = \"rigth\"\n":         "",
	} {
		root, dir := t.TempDir(), t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(root, "word.go"), []byte(source), 0o600))
		_, err = m.overlay(root, dir)
		if want == "" {
			require.ErrorContains(t, err, "no longer applies")
			continue
		}
		require.NoError(t, err)
		patched, err := os.ReadFile(filepath.Join(dir, "word-0.go"))
		require.NoError(t, err)
		require.Equal(t, want, string(patched))
	}
}

// A bug that no run can expose must be caught by a test, which passes on the unmodified code and fails on the mutant.
// With COUP_MUTANTS=3, a third of the mutants is tried, selected by COUP_SEED.
func TestTestsCatchWhatNoRunShows(t *testing.T) {
	if os.Getenv("COUP_MUTANTS") == "" {
		t.Skip("each of these mutants takes a compilation: make seeded-tests")
	}
	every, err := strconv.Atoi(os.Getenv("COUP_MUTANTS"))
	require.NoError(t, err)
	all, err := Load(".")
	require.NoError(t, err)
	all = slices.DeleteFunc(all, func(m Mutant) bool { return !m.Tested() })
	require.Greater(t, len(all), every)
	seed, err := seeds.Default()
	require.NoError(t, err)
	for i := int(seed % uint64(every)); i < len(all); i += every {
		requireCaught(t, all[i])
	}
}

// requireCaught runs the test that should detect a mutant and requires it to fail.
func requireCaught(t *testing.T, m Mutant) {
	overlay, err := m.overlay("../..", t.TempDir())
	require.NoError(t, err, m.Name)
	name, folder := m.Test()
	run := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay,
		"-run", "^"+name+"$", "./"+folder)
	run.Dir, run.Env = "../..", append(os.Environ(), "COUP_WHOLE_SEEDS=24") // twice the usual, for rare bugs
	output, err := run.CombinedOutput()
	require.Error(t, err, "%s survives %s", m.Name, m.Detector)
	require.Contains(t, string(output), "--- FAIL: "+name, m.Name)
}

// Catches a part of the history checker that could be wrong without any test failing. Each mutant needs a compilation,
// so only `make checker-mutants` runs their tests. By default, this test only checks that the patches still apply.
func TestCheckersMutants(t *testing.T) {
	all, err := Load("../../checker/testdata/mutants")
	require.NoError(t, err)
	for _, m := range all {
		t.Run(m.Name, func(t *testing.T) {
			require.True(t, m.Tested())
			if os.Getenv("COUP_MUTANTS") != "" {
				requireCaught(t, m)
				return
			}
			_, err := m.overlay("../..", t.TempDir())
			require.NoError(t, err)
		})
	}
}

// A mutant whose patch no longer applies proves nothing, so the ordinary tests must detect that.
func TestEveryMutantFitsTheCode(t *testing.T) {
	all, err := Load(".")
	require.NoError(t, err)
	for _, m := range all {
		_, err := m.overlay("../..", t.TempDir())
		assert.NoError(t, err, m.Name)
	}
}

// Catches a bug that is injected under another bug's name or when none is requested, and a function that is called
// differently than before.
func TestBugsShareAProgram(t *testing.T) {
	root, dir := t.TempDir(), t.TempDir()
	source := `package main

import "fmt"

type pair[T any] struct{ a, b T }

func (p *pair[T]) swapped() (b, a T) {
	return p.b, p.a
}

func sum(_ string, more ...int) (total int) {
	for _, n := range more {
		total += n
	}
	return total
}

func say(text string) {
	fmt.Print(text)
}

const one = 1

func main() {
	a, b := (&pair[int]{one, 2}).swapped()
	say(fmt.Sprint(a, b, sum("", 3, 4)))
}
`
	require.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module word\n\ngo 1.27\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(root, "main.go"), []byte(source), 0o600))
	bug := func(name, old, new string) Mutant {
		m, err := parsePatch(name, []byte("rule: x\ndetector: y\n\n--- a/main.go\n+++ b/main.go\n@@ -1,1 +1,1 @@\n-"+old+"\n+"+new+
			"\n"))
		require.NoError(t, err)
		return m
	}
	all := []Mutant{
		bug("swaps-nothing", "	return p.b, p.a", "	return p.a, p.b"), bug("adds-nothing", "		total += n", "		total = n"),
		bug("other-constant", "const one = 1", "const one = 5"), bug("says-nothing", "	fmt.Print(text)", "	_ = text"),
		bug("adds-twice", "		total += n", "		total += 2 * n"),
	}
	within, err := BuildTogether(t.Context(), root, ".", filepath.Join(dir, "sound"), all)
	require.NoError(t, err)
	require.Len(t, within, 4, "a constant is the same for all")
	for name, want := range map[string]string{"sound": "2 1 7", "swaps-nothing": "1 2 7", "adds-nothing": "2 1 4",
		"says-nothing": "", "adds-twice": "2 1 14"} {
		if name != "sound" {
			require.NoError(t, os.Symlink(filepath.Join(dir, "sound"), filepath.Join(dir, name)))
		}
		said, err := exec.CommandContext(t.Context(), filepath.Join(dir, name)).Output()
		require.NoError(t, err)
		require.Equal(t, want, string(said), name)
	}
}
