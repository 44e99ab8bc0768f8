package bisect

import (
	"fmt"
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
	// Script is the text of a script file that causes the failure. It is empty unless Faults only play a script.
	Script string `json:"script,omitempty"`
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
		Deviations: r.Deviations, Statements: r.Statements, Script: scriptFile(f.Title, f.Signature, r.Smallest)}
	var kept []int
	for i, step := range s.Faults {
		kept = append(kept, step.ID)
		at := slices.IndexFunc(recorded.Faults, func(p nemesis.Planned) bool { return p.ID == step.ID })
		if at >= 0 && recorded.Faults[at].Fault != step.Fault {
			s.Faults[i].Replaces = recorded.Faults[at].Fault
		}
	}
	s.Confirmed = s.Finished && len(f.Suspects) > 0 && failure.Explains(f.Suspects[0], kept)
	return s
}

// Text returns the summary of a failure that was reproduced, for the terminal.
func (s Summary) Text() string {
	return s.Steps() + fmt.Sprintf("\n  %-7s %s\n  %-7s %s\n", "run", s.Run, "repeat", s.Repeat)
}

// Steps is like Text, without the run and the command.
func (s Summary) Steps() string {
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

// ScriptFile holds [Summary.Script] beside it.
const ScriptFile = "minimized.script"

// Save stores the summary with the run that was minimized, unless an earlier search has a better result: fewer
// faults, or as many from a search that finished.
func (s Summary) Save(dir string) error {
	if old, err := LoadSummary(dir); err == nil && old.Signature == s.Signature &&
		(len(old.Faults) < len(s.Faults) || len(old.Faults) == len(s.Faults) && old.Finished && !s.Finished) {
		return nil
	}
	run, err := filepath.Abs(s.Run)
	if err != nil {
		return err
	}
	s.Run, s.Deviations = report.Within(dir, run), nil
	if err := rundir.WriteJSON(filepath.Join(dir, summaryFile), s); err != nil || s.Script == "" {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ScriptFile), []byte(s.Script), 0o644)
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
