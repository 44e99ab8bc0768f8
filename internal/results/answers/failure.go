package answers

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
)

// A Failure is a failure with what is needed to start working on it.
type Failure struct {
	checker.Failure
	Status    string // its place in the record of failures; may be empty
	Commits   Range
	Command   string // reproduces it; may be empty
	Page      string // the report of its run, if that is another one
	Porcupine Visualization
	Minimized Minimized
}

// A Visualization is Porcupine's page for one object. It is zero if there is none.
type Visualization struct{ Key, Path string }

func (f *Failure) headline() string {
	if f.Known != "" {
		return f.Title + " (known)"
	}
	return f.Title
}

func (f *Failure) lines() []Line {
	var a Answers
	a.Add(Status, f.Status)
	a.Add(Hint, f.Hint)
	cause, _ := CauseOf(f.Failure)
	a.Lines = append(a.Lines, cause)
	a.Add(Observed, strings.Join(f.Observed, " "))
	a.Add(Commits, f.Commits.String())
	if f.Command != "" {
		a.Lines = append(a.Lines, Line{Label: Reproduce, Command: f.Command})
	}
	a.Lines = append(a.Lines, f.Minimized.Lines()...)
	if f.Page != "" {
		a.Lines = append(a.Lines, Line{Label: Evidence, Text: "the report of its run", Page: f.Page})
	}
	return a.Lines
}

// CauseOf returns the line on the cause of a failure, and the sentences about its first suspect that the line omits.
func CauseOf(f checker.Failure) (line Line, details string) {
	switch {
	case f.NeedsNoFault:
		return Line{Label: Cause, Text: "No fault: it also occurred in a run without any."}, ""
	case len(f.Suspects) == 0 && f.Uncertain:
		return Line{Label: LikelyCause, Text: "Unknown: a fault had begun, but was not proven active."}, ""
	case len(f.Suspects) == 0:
		return Line{Label: LikelyCause, Text: "No fault is suspected."}, ""
	}
	text := failure.SuspectText(f.Suspects[0])
	line = Line{Label: LikelyCause, Text: format.FirstSentence(text)}
	details = strings.TrimSpace(strings.TrimPrefix(text, line.Text))
	if f.Suspects[0].Confirmed {
		line.Label = Cause
	} else if f.Uncertain {
		line.Text += " The evidence does not single out this fault."
	}
	return line, details
}

// same reports whether two failures are one, of which b may have been made readable.
func same(a, b checker.Failure) bool {
	equal := func(x, y string) bool { return x == y || format.Readable(x) == y }
	return a.At == b.At && equal(a.Signature, b.Signature) && equal(a.Cause, b.Cause) && equal(a.Known, b.Known) &&
		a.Mechanism == b.Mechanism
}

// mostOthers is the number of further failures that are named.
const mostOthers = 2

// otherTitles names the failures besides the leading one that are not known, once for each signature and
// mechanism.
func otherTitles(all []checker.Failure, leading checker.Failure) string {
	var titles []string
	seen := map[[2]string]bool{{leading.Signature, leading.Mechanism}: true}
	for _, f := range all {
		if name := [2]string{f.Signature, f.Mechanism}; f.Known == "" && !seen[name] {
			seen[name] = true
			titles = append(titles, f.Title)
		}
	}
	if more := len(titles) - mostOthers; more > 0 {
		titles = append(titles[:mostOthers], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(titles, "; ")
}

// Leading returns the index of the failure that explains a verdict best: the first with that verdict, and preferably
// one that is not known. It returns -1 if none has that verdict.
func Leading(verdict record.Verdict, all []checker.Failure) int {
	if i := slices.IndexFunc(all, func(f checker.Failure) bool { return f.Verdict == verdict && f.Known == "" }); i >= 0 {
		return i
	}
	return slices.IndexFunc(all, func(f checker.Failure) bool { return f.Verdict == verdict })
}

// leadingFailure returns the failure that explains the verdict of the test in dir, or nil.
func leadingFailure(dir string, r checker.Report) *Failure {
	i := Leading(r.Verdict, r.DistinctFailures)
	if i < 0 {
		return nil
	}
	f := &Failure{Failure: r.DistinctFailures[i]}
	run := filepath.Join(dir, filepath.FromSlash(f.In))
	if f.In != "" {
		r, _ = rundir.LoadVerdict(run) // without it, only Porcupine's page is missing
		f.Page = path.Join(f.In, "report.html")
	}
	info, _ := rundir.LoadInfo(run) // likewise for the commits
	f.Commits = rangeOf(info, f.Failure)
	f.Command = command(run, info, r.DistinctFailures, f.Signature)
	f.Porcupine = VisualizationOf(run, f.In, r, f.Signature)
	f.Minimized = MinimizedOf(run, f.Failure)
	return f
}

// LinkTo points the links of a failure at the run or search that showed it, whose path from the report in dir is link.
// It returns false, and changes nothing, if that has no such failure.
func (f *Failure) LinkTo(dir, link string) bool {
	run := filepath.Join(dir, filepath.FromSlash(link))
	r, _ := rundir.LoadVerdict(run) // a missing verdict has no failures
	i := slices.IndexFunc(r.DistinctFailures, func(other checker.Failure) bool {
		return other.Signature == f.Signature && other.Cause == f.Cause && other.Known == f.Known &&
			other.Mechanism == f.Mechanism
	})
	if i < 0 {
		return false
	}
	shown := r.DistinctFailures[i]
	if shown.In != "" {
		link = path.Join(link, shown.In)
		run = filepath.Join(dir, filepath.FromSlash(link))
		r, _ = rundir.LoadVerdict(run)
	}
	f.Failure = shown
	f.Page = path.Join(link, "report.html")
	f.Porcupine = VisualizationOf(run, link, r, f.Signature)
	return true
}

// command returns the command that reproduces one of the failures of the run in dir.
func command(dir string, info rundir.Info, all []checker.Failure, signature string) string {
	if _, err := os.Stat(filepath.Join(dir, rundir.FileWindows)); err == nil || info.Recipe != nil {
		return info.Repeat() // neither a recipe nor a soak as a whole can be replayed
	}
	line := "coup replay " + format.Quote(relative(dir))
	if i := slices.IndexFunc(all, func(f checker.Failure) bool { return f.Signature == signature }); i > 0 {
		line += fmt.Sprint(" --failure ", i+1)
	}
	return line + rundir.EndpointFlags(info.Endpoints)
}

// relative shortens a path below the working directory, so that it still works in a downloaded CI artifact.
func relative(path string) string {
	if here, err := os.Getwd(); err == nil {
		return strings.TrimPrefix(path, here+string(filepath.Separator))
	}
	return path
}

// VisualizationOf returns Porcupine's page for a failure of the run in dir, whose verdict is r. If the failure has
// none, it returns that of another one. link is the path from the report to dir.
func VisualizationOf(dir, link string, r checker.Report, signature string) Visualization {
	var reasons []record.Reason
	f, _ := r.FindFailure(signature)
	for _, i := range f.Reasons {
		if i >= 0 && i < len(r.Reasons) {
			reasons = append(reasons, r.Reasons[i])
		}
	}
	for _, reason := range append(reasons, r.Reasons...) {
		name := PageOf(r, reason)
		if _, err := os.Stat(filepath.Join(dir, rundir.DirPages, name)); err == nil && name != "" {
			key := cmp.Or(failure.AnomalyOf(reason).Key, "the object")
			return Visualization{Key: key, Path: path.Join(link, rundir.DirPages, name)}
		}
	}
	return Visualization{}
}

// PageOf returns the file name of Porcupine's page for one of the reasons of a verdict, or "" if it has none.
func PageOf(r checker.Report, reason record.Reason) string {
	if reason.Checker != checker.NameLinearizability {
		return reason.Page
	}
	key := failure.AnomalyOf(reason).Key
	for _, suspect := range r.Linearizability.Suspect {
		if suspect.Key == key && suspect.Page != "" {
			return suspect.Page
		}
	}
	return reason.Page
}
