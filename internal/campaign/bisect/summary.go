package bisect

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/migrate"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// A Summary is the result of a minimization, for people and programs. It is the output of --json.
type Summary struct {
	Schema     int    `json:"schema"`
	Reproduced bool   `json:"reproduced"` // some faults caused the failure again; if not, Faults is empty
	Title      string `json:"title,omitempty"`
	Signature  string `json:"signature,omitempty"`
	// Faults are the steps that cause the failure. Each crash point hit is a step of its own.
	Faults    []replay.Step `json:"faults"`
	Recorded  int           `json:"recorded"`   // the number of steps in the recorded run
	Failed    int           `json:"failed"`     // how many runs of Faults failed
	Tries     int           `json:"tries"`      // all runs of Faults
	Rounds    int           `json:"rounds"`     // how often the run in Run had to go through Faults
	PowerLoss bool          `json:"power_loss"` // killed nodes lose their unsynced data
	PlainKill bool          `json:"plain_kill"` // they did in the recorded run, but need not
	Suspects  []int         `json:"suspects"`   // the IDs of the recorded run's suspects, most likely first
	Confirmed bool          `json:"confirmed"`  // the first suspect explains the failure
	Finished  bool          `json:"finished"`   // the search was not cut short
	Runs      int           `json:"runs"`       // all runs of the search
	Run       string        `json:"run,omitempty"`
	Repeat    string        `json:"repeat,omitempty"` // the command that replays Run
	// Script is the text of a regression test for the failure. It is empty unless Faults are the steps of a script.
	Script string `json:"script,omitempty"`
	KeepAs string `json:"keep_as,omitempty"` // where that file belongs in the user's project
	// Merged has the IDs of the recorded faults, if the search has merged them into the script.
	Merged []int `json:"merged,omitempty"`
	// Deviations are not stored with the run, because they say nothing about its failure.
	Deviations []Deviation `json:"deviations,omitempty"`
	// Statements are the optional kinds of SQL statements that Run uses. It is nil for other workloads.
	Statements []string `json:"statements,omitzero"`
}

// Summarize describes a result. recorded has all faults of the recorded run, and own the system's custom faults.
func Summarize(f checker.Failure, recorded Candidate, r Result, own []nemesis.Fault) Summary {
	s := Summary{Schema: migrate.MinimizedVersion,
		Reproduced: r.Reproduced, Title: f.Title, Signature: f.Signature, Recorded: recorded.Size(),
		Faults: replay.Steps(r.Smallest.Faults, own, r.Smallest.PowerLoss), Failed: r.Failed, Tries: r.Tries,
		Rounds: r.Rounds, PowerLoss: r.Smallest.PowerLoss, Suspects: replay.SuspectIDs(f), Finished: r.Finished,
		PlainKill: r.Reproduced && recorded.PowerLoss && !r.Smallest.PowerLoss, Runs: r.Runs, Run: r.Dir,
		Deviations: r.Deviations, Statements: r.Statements}
	if len(s.Faults) > 0 {
		s.Merged = r.Smallest.merged
	}
	for i, step := range s.Faults {
		at := slices.IndexFunc(recorded.Faults, func(p nemesis.Planned) bool { return p.ID == step.ID })
		if at >= 0 && recorded.Faults[at].Fault != step.Fault && s.Merged == nil {
			s.Faults[i].Replaces = recorded.Faults[at].Fault
		}
	}
	s.Confirmed = s.Finished && len(f.Suspects) > 0 && failure.Explains(f.Suspects[0], s.Kept())
	return s
}

// Kept returns the IDs of the recorded faults that remain.
func (s Summary) Kept() (ids []int) {
	if s.Merged != nil {
		return s.Merged
	}
	for _, step := range s.Faults {
		ids = append(ids, step.ID)
	}
	return ids
}

// Text returns the summary of a failure that was reproduced, for the terminal.
func (s Summary) Text() string {
	return s.Steps() + fmt.Sprintf("\n  %-7s %s\n  %-7s %s\n", "run", s.Run, "repeat", s.Repeat)
}

// Steps is like Text, without the run and the command.
func (s Summary) Steps() string {
	var b strings.Builder
	if s.Script != "" {
		fmt.Fprintf(&b, "A script of %s, which failed in %d of %s:\n\n", format.Of(len(s.Faults), "step"), s.Failed,
			format.Of(s.Tries, "run"))
		for line := range strings.Lines(s.Script) {
			fmt.Fprintf(&b, "  %s\n", format.Readable(strings.TrimSpace(line)))
		}
		b.WriteString("\n")
	} else {
		b.WriteString(s.list())
	}
	for _, remark := range s.Remarks() {
		b.WriteString(remark + "\n")
	}
	if s.Confirmed {
		b.WriteString("This confirms the first suspect.\n")
	}
	if !s.Finished {
		b.WriteString("The search was cut short, so fewer faults may suffice.\n")
	}
	return b.String()
}

// list returns the numbered faults.
func (s Summary) list() string {
	var b strings.Builder
	if len(s.Faults) == 0 {
		fmt.Fprintf(&b, "It fails without any fault, in %d of %s.\n", s.Failed, format.Of(s.Tries, "run"))
	} else {
		fmt.Fprintf(&b, "%s of %d, which failed in %d of %s:\n", format.Of(len(s.Faults), "fault"), s.Recorded, s.Failed,
			format.Of(s.Tries, "run"))
	}
	for i, step := range s.Faults {
		name := step.Fault
		if step.Replaces != "" {
			name += ", instead of " + step.Replaces
		}
		fmt.Fprintf(&b, "  %d. %s [%s]\n", i+1, format.Readable(step.Text), format.Readable(name))
	}
	return b.String()
}

// Remarks returns the sentences that somebody who follows the steps must know.
func (s Summary) Remarks() (remarks []string) {
	if s.Rounds > 1 && len(s.Faults) > 0 {
		remarks = append(remarks, fmt.Sprintf("Repeat these steps in the same cluster until it fails: that took %s.",
			format.Of(s.Rounds, "repetition")))
	}
	if len(s.Statements) > 0 {
		remarks = append(remarks, fmt.Sprintf("Besides plain statements, the clients need only these kinds: %s.",
			format.Readable(strings.Join(s.Statements, ", "))))
	} else if s.Statements != nil {
		remarks = append(remarks, "Plain selects, inserts, updates and deletes suffice.")
	}
	if s.PlainKill {
		remarks = append(remarks, "A plain kill suffices: no unsynced data has to be lost.")
	}
	return remarks
}

// summaryFile holds the Summary in the directory of the run that was minimized. There, Run is relative to that
// directory.
const summaryFile = rundir.FileMinimized

// Save stores the summary with the run that was minimized, unless an earlier search has a better result. That is
// a script, or else fewer faults, or as many from a search that finished.
func (s Summary) Save(dir string) error {
	if old, err := LoadSummary(dir); err == nil && old.Signature == s.Signature && old.better(s) {
		return nil
	}
	run, err := filepath.Abs(s.Run)
	if err != nil {
		return err
	}
	s.Run, s.Deviations = report.Within(dir, run), nil
	if err := rundir.WriteJSON(filepath.Join(dir, summaryFile), s); err != nil {
		return err
	}
	if s.Script == "" { // an earlier one would be for another failure
		return os.RemoveAll(filepath.Join(dir, rundir.FileScript))
	}
	return rundir.WriteWhole(filepath.Join(dir, rundir.FileScript), func(w io.Writer) error {
		_, err := io.WriteString(w, s.Script)
		return err
	})
}

func (s Summary) better(other Summary) bool {
	if (s.Script == "") != (other.Script == "") && len(s.Faults) > 0 && len(other.Faults) > 0 {
		return s.Script != ""
	}
	return len(s.Faults) < len(other.Faults) || len(s.Faults) == len(other.Faults) && s.Finished && !other.Finished
}

// LoadSummary returns the summary that was saved with a run. The error matches fs.ErrNotExist if there is none.
func LoadSummary(dir string) (s Summary, err error) {
	err = rundir.ReadBounded(filepath.Join(dir, summaryFile), "faults", rundir.MaxSteps, migrate.Minimized(dir).Into(&s))
	if err != nil {
		return s, fmt.Errorf("%s cannot be used: %w", summaryFile, err)
	}
	if !filepath.IsAbs(s.Run) {
		s.Run = filepath.Join(dir, filepath.FromSlash(s.Run))
	}
	return s, nil
}
