package report

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/nemesis"
)

// KeptData is a copy of the data on which a node failed.
type KeptData struct {
	Finding string        `json:"finding"`         // the text of the finding that it is evidence for
	Path    string        `json:"path"`            // relative to the run's directory
	At      time.Duration `json:"at_ns,omitempty"` // the time of the finding; 0 if it has none, and in older records
}

func (k KeptData) belongsTo(r checker.Reason) bool {
	return k.At > 0 && k.At == r.At || k.Finding == r.Text
}

// dataOf returns the paths of the data that was kept for a reason.
func (i Info) dataOf(r checker.Reason) (paths []string) {
	for _, kept := range i.KeptData {
		if kept.belongsTo(r) {
			paths = append(paths, kept.Path)
		}
	}
	return paths
}

// DistinctFailures groups the reasons of the run in dir, and labels the failures that the run lists as known.
func DistinctFailures(dir string, info Info, ops []history.Op, reasons []checker.Reason) []checker.Failure {
	if !slices.ContainsFunc(reasons, failure.IsSymptom) {
		return nil
	}
	events, _, _ := ReadLines[nemesis.Event](filepath.Join(dir, fileFaults)) // the verdict reports any damage
	run := failure.Run{Members: info.Check.Members, Ops: ops, Final: info.Timeline.Final, Events: events,
		Known: info.Known, Data: info.dataOf}
	if root, err := os.OpenRoot(logsDir(dir)); err == nil {
		defer root.Close()
		clock := info.logClock()
		run.Logs = failure.Logs{Dir: root.FS(), Sizes: info.LogSizes, Time: func(line string) (time.Duration, bool) {
			at, ok := stampOf(line, clock)
			return at.Sub(clock), ok
		}}
	}
	failures := info.groupFailures(reasons, run)
	confirm(dir, failures, info.Known)
	for i, f := range failures {
		for _, kept := range info.KeptData {
			if slices.ContainsFunc(f.Reasons, func(j int) bool { return kept.belongsTo(reasons[j]) }) {
				failures[i].Data = append(failures[i].Data, kept.Path)
			}
		}
	}
	return failures
}

// FileMinimized holds the result of minimizing a run's failure.
const FileMinimized = "minimized.json"

// confirm marks the suspects that a finished minimization of the run in dir has confirmed.
func confirm(dir string, failures []checker.Failure, known []checker.KnownFailure) {
	var minimized struct {
		Signature            string
		Reproduced, Finished bool
		Faults               []struct{ ID int }
	}
	err := ReadBounded(filepath.Join(dir, FileMinimized), "faults", MaxSteps, &minimized)
	if err != nil || !minimized.Reproduced || !minimized.Finished {
		return
	}
	var kept []int
	for _, f := range minimized.Faults {
		kept = append(kept, f.ID)
	}
	for i, f := range failures {
		if failure.HasSignature(f, minimized.Signature) {
			if failure.Confirm(&failures[i], kept); f.Known == "" {
				failure.Label(failures[i:i+1], known)
			}
		}
	}
}

// mostLogMarks is the number of faults for which a run records the sizes of the logs.
const mostLogMarks = 2000

// markLogs records the sizes of the nodes' logs after the injection of a fault, so that the lines that follow the fault
// can be found even if they have no timestamps.
func (r *Run) markLogs(e nemesis.Event) {
	if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped || len(r.logSizes) == mostLogMarks {
		return
	}
	logs := os.DirFS(logsDir(r.dir))
	paths, _ := fs.Glob(logs, "nodes/*/*.log")
	for _, name := range paths {
		if stat, err := fs.Stat(logs, name); err == nil {
			if r.logSizes[e.ID] == nil {
				r.logSizes[e.ID] = map[string]int64{}
			}
			r.logSizes[e.ID][name] = stat.Size()
		}
	}
}

// Diagnose checks the run in dir like [Check], but writes nothing, uses one CPU, and does not cross-check the keys
// that pass. The run may be in progress.
func Diagnose(ctx context.Context, dir string) (checker.Report, error) {
	info, evidence, err := Load(dir)
	if err != nil {
		return checker.Report{}, err
	}
	options := info.CheckOptions()
	options.Workers, options.SkipCrossCheck = 1, true
	report := checker.Judge(ctx, evidence, options)
	report.DistinctFailures = DistinctFailures(dir, info, evidence.Ops, report.Reasons)
	return report, nil
}

// Failures returns the failures that some findings about the run show, without checking its history.
func (r *Run) Failures(info Info, findings ...checker.Reason) []checker.Failure {
	info.LogSizes = r.logSizes
	return DistinctFailures(r.dir, info, nil, findings)
}

// HistoryFailures returns the distinct failures of a standalone history, which has no faults and no logs.
func HistoryFailures(reasons []checker.Reason) []checker.Failure {
	return failure.Group(reasons, failure.Run{})
}

// RecordedFailures returns the distinct failures among the reasons of the run in dir, if its verdict lists none. It is
// fast, because it reads neither the history nor the logs.
func RecordedFailures(dir string, reasons []checker.Reason) []checker.Failure {
	if !slices.ContainsFunc(reasons, failure.IsSymptom) {
		return nil
	}
	info, events, err := LoadFaults(dir)
	if err != nil {
		return nil
	}
	return info.groupFailures(reasons, failure.Run{Members: info.Check.Members, Events: events})
}

// KnownFailures returns the failures that the run in dir lists as known, or nil if it cannot be read.
func KnownFailures(dir string) []checker.KnownFailure {
	info, _ := loadInfo(filepath.Join(dir, fileInfo))
	return info.Known
}

// OneSetOfNodes reports whether the nodes of the run in dir were pods or endpoints, which coup cannot start again.
func OneSetOfNodes(dir string) bool {
	info, _ := loadInfo(filepath.Join(dir, fileInfo))
	return info.Environment == "kubernetes" || len(info.Endpoints) > 0
}

// A FailureLine is one labeled fact about a failure, for people.
type FailureLine struct {
	Label, Text string
	Quotes      []string // lines to show verbatim below the text
}

// FailureLines describes a failure besides its title and proof. Its hint, if it has one, comes first.
func FailureLines(f checker.Failure) (lines []FailureLine) {
	if f.Hint != "" {
		lines = append(lines, FailureLine{Label: "check first", Text: f.Hint})
	}
	for i, s := range f.Suspects {
		line := FailureLine{Label: "suspect", Text: s.Text}
		if s.Confirmed {
			line.Label = "cause"
		} else if i == 1 && f.Suspects[0].Latent {
			line.Label = "revealed by"
		} else if i > 0 && !f.Uncertain {
			line.Label = "less likely"
		}
		lines = append(lines, line)
		if len(s.Log) > 0 {
			lines = append(lines, FailureLine{"logged", "Only after that fault, and by no healthy node:", s.Log})
		}
		if i == 0 && len(s.Repeat) > 0 {
			line := FailureLine{Label: "try", Text: "To hit only that point:"}
			if len(s.Repeat) > 1 {
				line.Text = "To hit only one of those points, the last one first:"
			}
			for _, value := range s.Repeat {
				line.Quotes = append(line.Quotes, "--faults "+Quote(value))
			}
			lines = append(lines, line)
		}
	}
	if f.Uncertain {
		lines = append(lines, FailureLine{Label: "uncertain", Text: "The evidence does not single out a fault."})
	}
	if len(f.Data) > 0 {
		lines = append(lines, FailureLine{Label: "data", Text: strings.Join(f.Data[:min(len(f.Data), 3)], ", ")})
	}
	lines = append(lines, FailureLine{Label: "signature", Text: f.Signature})
	if f.Known != "" {
		lines = append(lines, FailureLine{Label: "known", Text: f.Known})
	}
	return lines
}

// Meaning is like Report.Meaning, but does not deny the known failures of a search that passed.
func Meaning(r checker.Report) string {
	if r.Verdict == checker.Pass && len(r.DistinctFailures) > 0 {
		return "only known failures were found in what was tested"
	}
	return r.Meaning()
}

// FailureSummary returns the number of symptoms of a failure, and when the first appeared.
func FailureSummary(f checker.Failure) string {
	text := format.Of(f.Symptoms, "symptom")
	if f.At > 0 {
		text += ", from " + format.Time(f.At)
	}
	return text
}

// A failureView is a failure as the HTML report shows it.
type failureView struct {
	checker.Failure
	Summary string
	Lines   []FailureLine
	Shown   *reasonView // the source of the proof; nil if it is in another run
	Run     string      // in a series, the report of the run that showed it
	Moment  string      // the part of the timeline from the first suspect to the symptom, as a URL fragment; may be empty
}

// failureViews returns the view of each failure. reasons has the views of all reasons.
func failureViews(failures []checker.Failure, reasons []reasonView) (views []failureView) {
	for _, f := range failures {
		view := failureView{Failure: f, Summary: FailureSummary(f), Lines: FailureLines(f)}
		if len(f.Reasons) > 0 && f.Reasons[0] < len(reasons) {
			view.Shown = &reasons[f.Reasons[0]]
			view.Shown.Proof = intervalsOf(view.Shown.R.Proof, f.Suspects[:min(len(f.Suspects), 1)]...)
		}
		from, to := f.At, f.At
		if len(f.Suspects) > 0 {
			from, to = f.Suspects[0].At, cmp.Or(f.At, f.Suspects[0].At+5*time.Second)
		}
		if margin := time.Second/2 + (to-from)/10; f.In != "" {
			view.Run = path.Join(f.In, fileReport)
		} else if to > 0 {
			view.Moment = fmt.Sprintf("%.3f-%.3f", max(0, from-margin).Seconds(), (to + margin).Seconds())
		}
		views = append(views, view)
	}
	return views
}
