// Package mutants builds nodes with known bugs, to show that the suite catches them. A mutant is a patch file: a few
// lines against the code, and a header that says which rule it breaks, what should notice, in what run, and how soon.
// The code itself holds no bug switch: the patched files exist only as an overlay of one build.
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
)

// Mutant is one seeded bug.
type Mutant struct {
	Name     string        // the file's name without its ending
	Rule     string        // what it breaks; of a benign one, what it leaves whole
	Source   string        // where the bug is known from; may be empty
	Detector string        // what is expected to notice; empty of a benign one
	Benign   bool          // it changes the code and breaks no rule: nothing must notice
	Budget   time.Duration // of the simulator: from the start of the first run to the verdict
	Hidden   string        // why nobody can see it from outside of the nodes; empty where somebody can
	Run      string        // the variant of runs on real nodes that can show it; empty for all in turn
	Sweep    []string      // further arguments of `coup sweep`
	NoSweep  bool          // the simulator cannot show it: it is in code that no simulated node runs
	// Unexplored is why no schedule of a small cluster shows it, as package explore plays them; empty where one does,
	// and for what is not in the core.
	Unexplored string
	// Unplayed is why no scenario shows it; empty where one does.
	Unplayed string
	files    []*gitdiff.File
}

// defaultBudget is that of a mutant that gives none.
const defaultBudget = time.Minute

// Load reads every patch file of a folder, in order of name.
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
		m, err := Parse(strings.TrimSuffix(name, ".patch"), text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// Parse reads one patch file.
func Parse(name string, text []byte) (Mutant, error) {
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
				fmt.Errorf("the header knows rule, source, detector, benign, budget, hidden, run, unexplored, unplayed and sweep, not %q",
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
		return Mutant{}, errors.New("hidden is for a bug that the simulator shows, or a test, and real nodes do not")
	case m.Unplayed != "" && (m.Benign || m.NoSweep):
		return Mutant{}, errors.New("unplayed is for a bug that the simulator shows, and no scenario")
	}
	return m, nil
}

// Tested reports whether a test notices it, by the name that its detector is.
func (m Mutant) Tested() bool { return strings.HasPrefix(m.Detector, "Test") }

// Test is the test that notices it, and the folder of its package: that which the mutant changes, unless the detector
// names another, as in "TestWholeNodes in raftlab/sweep/whole".
func (m Mutant) Test() (name, folder string) {
	name, folder, elsewhere := strings.Cut(m.Detector, " in ")
	if !elsewhere {
		folder = path.Dir(changedFile(m.files[0]))
	}
	return name, folder
}

// InCore reports whether it changes the Raft core.
func (m Mutant) InCore() bool {
	return slices.ContainsFunc(m.files,
		func(f *gitdiff.File) bool { return strings.HasPrefix(changedFile(f), "raftnode/raft/") })
}

// Liveness reports whether it breaks a promise that something happens: then a cluster that makes no progress shows it.
func (m Mutant) Liveness() bool {
	return strings.HasPrefix(m.Rule, "L") || strings.HasPrefix(m.Detector, "L")
}

// The programs that a mutant can be built into.
const (
	Node  = "./cmd/raftnode"
	Suite = "./cmd/coup" // with the simulator, whose nodes have the bug
)

// Build makes a program at out from the module in root, with the bug in it. What it needs beside is
// made in the folder of out.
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

// build builds as `make build` does, but for what only debuggers read.
func build(ctx context.Context, root, program, out string, extra ...string) error {
	arguments := append([]string{"build", "-trimpath", "-tags=grpcnotrace,nethttpomithttp2", "-ldflags=-s -w"},
		extra...)
	if program == Suite {
		// Half of the time goes into what only drives the nodes, and need not be quick itself.
		for _, driver := range []string{"internal/command", "raftlab/commands", "raftlab/scenario", "nemesis",
			"internal/runner", "raftnode/actionlog", "raftnode/bus", "raftnode/client", "raftnode/server"} {
			arguments = append(arguments, "-gcflags=coup/"+driver+"=-N -l")
		}
	}
	command := exec.CommandContext(ctx, "go", append(arguments, "-o", out, program)...)
	command.Dir = root
	// Compilers live so shortly that collecting their garbage costs a quarter of the time and saves nothing.
	command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400")
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, output)
	}
	return nil
}

// overlay writes the patched files into dir, and the file that tells `go build` to take them.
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

// apply returns a file as it is, and as the patch has it.
func apply(root string, f *gitdiff.File) (before, after string, err error) {
	source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(changedFile(f))))
	if err != nil {
		return "", "", fmt.Errorf("the file that it changes: %w", err)
	}
	relocate(f, string(source))
	var patched bytes.Buffer
	if err := gitdiff.Apply(&patched, bytes.NewReader(source), f); err != nil {
		return "", "", fmt.Errorf("it no longer fits %s: %w", changedFile(f), err)
	}
	return string(source), patched.String(), nil
}

// writeOverlay writes files into dir, and the one that tells `go build` to take them instead of those that have their
// names below root.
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

// relocate moves the fragments of a patch to where the lines that they are about now stand, as long as
// these are the same and stand in one place only: the code around them may have grown.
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

// changedFile is the path of the file, without the prefix by which a diff tells the sides apart.
func changedFile(f *gitdiff.File) string {
	return strings.TrimPrefix(strings.TrimPrefix(f.OldName, "a/"), "b/")
}
