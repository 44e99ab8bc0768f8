// Package mutants builds raftnode with injected bugs, to show that the test suite detects them.
//
// A mutant is a patch file. Its diff changes a few lines, and its header says which rule the change violates, what
// should detect it, in which run, and how quickly. The source code contains no bug switches: the patched files exist
// only in the overlay of one build.
package mutants

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/bluekeyes/go-gitdiff/gitdiff"

	"coup/internal/version"
)

// A Mutant is one injected bug, or a benign change.
type Mutant struct {
	Name     string        // the file name without its extension
	Rule     string        // the rule that it violates or, if benign, preserves
	Source   string        // where the bug is known from; may be empty
	Detector string        // the check or test expected to detect it; empty if benign
	Benign   bool          // it violates no rule, so no check may flag it
	Budget   time.Duration // time allowed for detecting it in the simulator
	Hidden   string        // why it is not observable from outside the nodes; empty if it is
	Run      string        // the run variant that detects it on real nodes; empty for all
	Sweep    []string      // extra arguments for "coup sweep"
	NoSweep  bool          // it is in code that simulated nodes do not run
	// Unexplored says why package explore cannot detect it. It is empty if explore can, or if the mutant is outside the
	// Raft core.
	Unexplored string
	// Unplayed says why no scenario detects it. It is empty if one does.
	Unplayed string
	files    []*gitdiff.File
}

// defaultBudget applies to a mutant whose header gives no budget.
const defaultBudget = time.Minute

// Load reads all patch files in a directory, sorted by name.
func Load(dir string) ([]Mutant, error) {
	paths, err := fs.Glob(os.DirFS(dir), "*.patch")
	if err != nil {
		return nil, fmt.Errorf("list mutants: %w", err)
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("there are no mutants (*.patch) in %s", dir)
	}
	slices.Sort(paths)
	var all []Mutant
	for _, name := range paths {
		file := filepath.Join(dir, name)
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read mutant: %w", err)
		}
		m, err := parsePatch(strings.TrimSuffix(name, ".patch"), text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// parsePatch parses one patch file.
func parsePatch(name string, text []byte) (Mutant, error) {
	files, preamble, err := gitdiff.Parse(bytes.NewReader(text))
	if err != nil {
		return Mutant{}, fmt.Errorf("not a unified diff: %w", err)
	}
	if len(files) == 0 {
		return Mutant{}, errors.New("it changes no file")
	}
	m := Mutant{Name: name, Budget: defaultBudget, files: files}
	budget, sweep, benign := defaultBudget.String(), "", ""
	head := map[string]*string{
		"rule": &m.Rule, "source": &m.Source, "detector": &m.Detector, "benign": &benign, "budget": &budget,
		"hidden": &m.Hidden, "run": &m.Run,
		"unexplored": &m.Unexplored, "unplayed": &m.Unplayed, "sweep": &sweep,
	}
	for line := range strings.Lines(preamble) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch field := head[key]; {
		case key == "":
		case field == nil:
			return Mutant{},
				fmt.Errorf("the header keys are rule, source, detector, benign, budget, hidden, run, unexplored, unplayed and sweep, not %q",
					strings.TrimSpace(line))
		default:
			if *field = strings.TrimSpace(value); *field == "" && (key == "hidden" || strings.HasPrefix(key, "un")) {
				return Mutant{}, fmt.Errorf("%s: the reason is missing", key)
			}
		}
	}
	if m.Budget, err = time.ParseDuration(budget); err != nil {
		return Mutant{}, fmt.Errorf("budget: %w", err)
	}
	m.Sweep, m.NoSweep, m.Benign = strings.Fields(sweep), sweep == "no", benign == "true"
	switch {
	case m.Rule == "":
		return Mutant{}, errors.New("the header must give the rule")
	case m.Benign == (m.Detector != ""):
		return Mutant{}, errors.New("the header must give a detector, or else say benign: true")
	case m.Budget <= 0:
		return Mutant{}, errors.New("the budget must be above 0")
	case m.Hidden != "" && (m.Benign || m.NoSweep && !m.Tested()):
		return Mutant{}, errors.New("hidden applies only to a bug that the simulator or a test detects, but real nodes do not")
	case m.Unplayed != "" && (m.Benign || m.NoSweep):
		return Mutant{}, errors.New("unplayed applies only to a bug that the simulator detects, but no scenario does")
	}
	return m, nil
}

// Tested reports whether the mutant's detector is a Go test.
func (m Mutant) Tested() bool { return strings.HasPrefix(m.Detector, "Test") }

// Test returns the name of the Go test that detects the mutant, and the directory of its package. That is the package
// that the mutant changes, unless the detector names another, as in "TestWholeNodes in raftlab/sweep/whole".
func (m Mutant) Test() (name, folder string) {
	name, folder, elsewhere := strings.Cut(m.Detector, " in ")
	if !elsewhere {
		folder = path.Dir(changedFile(m.files[0]))
	}
	return name, folder
}

// InCore reports whether the mutant changes the Raft core.
func (m Mutant) InCore() bool {
	return slices.ContainsFunc(m.files,
		func(f *gitdiff.File) bool { return strings.HasPrefix(changedFile(f), "raftnode/raft/") })
}

// Liveness reports whether the mutant violates a liveness rule, in which case a lack of progress counts as detection.
func (m Mutant) Liveness() bool {
	return strings.HasPrefix(m.Rule, "L") || strings.HasPrefix(m.Detector, "L")
}

// The programs that a mutant can be built into.
const (
	Node  = "./cmd/raftnode"
	Suite = "./cmd/coup" // includes the simulator, whose nodes have the bug
)

// Build builds program from the module in root with the mutant applied, and writes the binary to out. It creates the
// overlay files in the same directory as out.
func (m Mutant) Build(ctx context.Context, root, program, out string) error {
	overlay, err := m.overlay(root, filepath.Dir(out))
	if err != nil {
		return fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	if err := build(ctx, root, program, out, "-overlay", overlay); err != nil {
		return fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	return nil
}

// build builds a program like "make build", so that it reuses the packages that make has compiled.
func build(ctx context.Context, root, program, out string, extra ...string) error {
	arguments := slices.Concat([]string{"build"}, strings.Fields(version.BuildFlags), extra)
	if program == Suite {
		// Disable optimization in packages that only drive the nodes. They take half of the build time and need not be
		// fast.
		for _, driver := range []string{"internal/command", "raftlab/commands", "raftlab/scenario", "nemesis",
			"internal/run/runner", "raftnode/actionlog", "raftnode/bus", "raftnode/client", "raftnode/server"} {
			arguments = append(arguments, "-gcflags=coup/"+driver+"=-N -l")
		}
	}
	command := exec.CommandContext(ctx, "go", append(arguments, "-o", out, program)...)
	command.Dir = root
	// Compiler processes are short-lived, so garbage collection would cost a quarter of the time for no benefit.
	command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400")
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, output)
	}
	return nil
}

// overlay writes the patched files and a "go build" overlay file to dir, and returns the overlay file's path.
func (m Mutant) overlay(root, dir string) (string, error) {
	files := map[string]string{}
	for _, f := range m.files {
		_, after, err := apply(root, f)
		if err != nil {
			return "", err
		}
		files[changedFile(f)] = after
	}
	return writeOverlay(root, dir, m.Name, files)
}

// apply returns the contents of a file before and after the patch.
func apply(root string, f *gitdiff.File) (before, after string, err error) {
	source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(changedFile(f))))
	if err != nil {
		return "", "", fmt.Errorf("read the file to patch: %w", err)
	}
	relocate(f, string(source))
	var patched bytes.Buffer
	if err := gitdiff.Apply(&patched, bytes.NewReader(source), f); err != nil {
		return "", "", fmt.Errorf("the patch no longer applies to %s: %w", changedFile(f), err)
	}
	return string(source), patched.String(), nil
}

// writeOverlay writes files to dir, along with an overlay file that makes "go build" use them instead of the originals
// under root.
func writeOverlay(root, dir, name string, files map[string]string) (overlay string, err error) {
	replace := map[string]string{}
	for file, text := range files {
		to := filepath.Join(dir, fmt.Sprintf("%s-%d.go", name, len(replace)))
		at, err := filepath.Abs(filepath.Join(root, filepath.FromSlash(file)))
		if err == nil {
			replace[at], err = to, os.WriteFile(to, []byte(text), 0o600)
		}
		if err != nil {
			return "", fmt.Errorf("write overlay: %w", err)
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		overlay = filepath.Join(dir, name+".overlay.json")
		err = os.WriteFile(overlay, text, 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("write overlay: %w", err)
	}
	return overlay, nil
}

// relocate updates the line numbers of a patch's hunks after the surrounding code has moved. A hunk is relocated only
// if its original lines occur exactly once in the source.
func relocate(f *gitdiff.File, source string) {
	lines := slices.Collect(strings.Lines(source))
	for _, fragment := range f.TextFragments {
		var old []string
		for _, l := range fragment.Lines {
			if l.Old() {
				old = append(old, l.Line)
			}
		}
		var found []int64
		for at := 0; len(old) > 0 && at+len(old) <= len(lines); at++ {
			if slices.Equal(lines[at:at+len(old)], old) {
				found = append(found, int64(at+1))
			}
		}
		if len(found) == 1 {
			fragment.OldPosition = found[0]
		}
	}
}

// changedFile returns the path of the patched file, without the diff's a/ or b/ prefix.
func changedFile(f *gitdiff.File) string {
	return strings.TrimPrefix(strings.TrimPrefix(f.OldName, "a/"), "b/")
}
