package nights

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/results/failurerecord"
)

const (
	nights                      = 30
	listedOn, renamedOn, killOn = 5, 9, 14
	// patience is how many nights a fix may go unnoticed, and a bug undetected.
	patience = 3
)

// A bug is one of the bugs of testdata/store.py, with the state that the record should have for it.
type bug struct {
	name    string
	present func(night int) bool
	state   failurerecord.State // empty until it has shown
}

func (b *bug) signature() string { return "crash: invariant violated: the " + b.name + " is damaged" }

func (b *bug) listed(night int) bool { return b.name == "overflow" && night >= listedOn }

// advance sets the state after a night. A fix may take some nights to confirm, so it depends on the reported state.
func (b *bug) advance(night int, showed bool, reported failurerecord.State) {
	recent := false
	for ago := range patience {
		recent = recent || b.present(night-ago)
	}
	switch {
	case b.state == "" && (showed || b.present(night-patience)):
		b.state = failurerecord.New
	case b.state == "":
	case !b.present(night) && (reported == failurerecord.Fixed || !recent):
		b.state = failurerecord.Fixed
	case b.state == failurerecord.Fixed && b.present(night):
		b.state = failurerecord.Back
	case b.listed(night):
		b.state = failurerecord.Known
	case b.state == failurerecord.New:
		b.state = failurerecord.Open
	}
}

// The store's own journal says which bugs have shown. Its script changes every night, as in a busy project.
func TestThirtyNights(t *testing.T) {
	coup := os.Getenv("COUP_NIGHTS")
	if coup == "" {
		t.Skip("run it with make nights-test")
	}
	bugs := []*bug{
		{name: "manifest", present: func(n int) bool { return 2 <= n && n < 6 || 25 <= n && n < 27 }},
		{name: "overflow", present: func(n int) bool { return 4 <= n && n < 20 }},
		{name: "index", present: func(n int) bool { return 10 <= n && n < 17 }}, // the rare one
	}
	root := t.ArtifactDir()
	for night := 1; night <= nights; night++ {
		dir := checkOut(t, root, night, bugs)
		code := play(t, coup, dir, night == killOn)
		r, err := batch.Load(filepath.Join(dir, "results", "runs", "latest"))
		require.NoError(t, err)
		got, want, wantCode := map[string]failurerecord.State{}, map[string]failurerecord.State{}, 0
		for _, f := range r.Overview.Failures {
			got[f.Signature] += f.State // two entries for one bug make an invalid state
		}
		for _, b := range bugs {
			showed := os.Remove(filepath.Join(root, b.name)) == nil
			if b.advance(night, showed, got[b.signature()]); b.state != "" {
				want[b.signature()] = b.state
			}
			if showed && !b.listed(night) {
				wantCode = record.Violation.ExitCode()
			}
		}
		require.Equal(t, want, got, "night %d", night)
		if wantCode == 0 && len(r.Unresolved) > 0 {
			wantCode = record.Inconclusive.ExitCode()
		}
		if night == killOn {
			require.NotEqual(t, record.Pass, r.Verdict)
			continue
		}
		require.Equal(t, wantCode, code, "night %d", night)
		require.Len(t, r.Cells, 2, "night %d", night)
		for _, c := range r.Cells {
			require.Positive(t, c.Ops, "night %d: %s", night, c.Name)
		}
	}
}

// checkOut creates the directory of a night, with only what the generated workflow caches of the night before.
func checkOut(t *testing.T, root string, night int, bugs []*bug) string {
	present, known := fmt.Sprint("night ", night), ""
	for _, b := range bugs {
		if b.present(night) {
			present += " " + b.name
		}
		if b.listed(night) {
			known += fmt.Sprintf("[[known_failures]]\nsignature = %q\nlink = \"https://example.com/1\"\n", b.signature())
		}
	}
	edits := []string{"@BUGS@", present, "@JOURNAL@", root, "# KNOWN\n", known}
	if night >= renamedOn { // a cell is named after its flags
		edits = append(edits, "rate = 60", "rate = 64")
	}
	dir, before := filepath.Join(root, fmt.Sprint(night)), filepath.Join(root, fmt.Sprint(night-1))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "results"), 0o755))
	for _, name := range []string{"store.py", "client.py", "coup.toml", "nightly.toml"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		require.NoError(t, err)
		text = []byte(strings.NewReplacer(edits...).Replace(string(text)))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
	for _, name := range []string{failurerecord.File, failurerecord.DirEvidence} {
		err := os.Rename(filepath.Join(before, "results", name), filepath.Join(dir, "results", name))
		require.True(t, err == nil || os.IsNotExist(err), err)
	}
	if night > 1 { // no recorded path may lead anywhere
		require.NoError(t, os.Rename(before, before+"-done"))
	}
	return dir
}

// play runs the batch, and returns its exit code. If kill is set, it kills the batch after its first cell.
func play(t *testing.T, coup, dir string, kill bool) int {
	cmd := exec.CommandContext(t.Context(), coup, "batch", "--profile", "nightly.toml")
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Dir, cmd.Stderr = dir, cmd.Stdout
	require.NoError(t, cmd.Start())
	for lines := bufio.NewScanner(output); lines.Scan(); {
		fmt.Fprintf(t.Output(), "night %s: %s\n", filepath.Base(dir), lines.Text())
		if kill && strings.Contains(lines.Text(), "faults=kill-all") {
			require.NoError(t, cmd.Process.Kill())
		}
	}
	_ = cmd.Wait() // the exit code says more
	return cmd.ProcessState.ExitCode()
}
