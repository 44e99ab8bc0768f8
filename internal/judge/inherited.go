package judge

import (
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster/outside"
	"coup/internal/judge/failure"
)

// DoubtInherited makes the failures of a cluster inconclusive if it began with the state of another in some
// directories. The checkers assume an empty system, and no replay could restore that: the files are the user's.
func DoubtInherited(dirs []string, report *checker.Report) {
	if len(dirs) > 0 {
		castDoubt(report, failure.IsSymptom, doubt.InheritedState, "This cluster began with the state of an earlier one, "+
			"because "+outside.Describe(dirs)+". Move those files into {data}, or remove them and use --faults crash-point=live.")
	}
}

// doubtProjectData makes the violations of a checker inconclusive if it has found a value that nobody wrote, and the
// nodes have changed files that the user's project already had. Such a file may hold data from an earlier use.
func doubtProjectData(files []string, report *checker.Report) {
	if len(files) == 0 {
		return
	}
	affected := map[string]bool{}
	for _, r := range report.Reasons {
		if r.Anomaly != nil && r.Anomaly.Kind == record.AnomalyUnwrittenValue {
			affected[r.Checker] = true
		}
	}
	selected := func(r record.Reason) bool { return r.Verdict == record.Violation && affected[r.Checker] }
	castDoubt(report, selected, doubt.ProjectData, "The nodes worked on copies of "+strings.Join(files, " and ")+
		", which may hold data from before the run. Make them keep their data in {data}, or move the old data away.")
}

// doubtCopiedProgram makes later exits and outages inconclusive if a node exited without ever having served from
// coup's copy of its program, which was first used at the given time.
func doubtCopiedProgram(since time.Duration, incidents []record.Incident, report *checker.Report) {
	neverServed := func(i record.Incident) bool { return i.Exit != nil && i.At >= since && i.Exit.Responded < since }
	if since == 0 || !slices.ContainsFunc(incidents, neverServed) {
		return
	}
	follows := func(r record.Reason) bool {
		exited := r.Checker == checker.NameProcesses && r.Anomaly != nil && r.Anomaly.At >= since
		return failure.IsSymptom(r) && (exited || r.Verdict == record.Unavailable)
	}
	castDoubt(report, follows, doubt.CopiedProgram,
		"The program was changed during the soak, and coup's copy of the earlier version did not start. Start a new soak.")
}

// castDoubt makes the selected reasons inconclusive by a rule of package doubt.
func castDoubt(report *checker.Report, selected func(record.Reason) bool, rule, why string) {
	if !slices.ContainsFunc(report.Reasons, selected) {
		return
	}
	report.Verdict = record.Inconclusive
	stillFails := map[string]bool{}
	for i := range report.Reasons {
		r := &report.Reasons[i]
		if selected(*r) {
			r.Verdict = record.Inconclusive
			r.Doubt = rule
			r.Text = why + " That may explain this: " + r.Text
		} else if failure.IsSymptom(*r) {
			stillFails[r.Checker] = true
		}
		report.Verdict = record.Worst(report.Verdict, r.Verdict)
	}
	slices.SortStableFunc(report.Reasons, func(a, b record.Reason) int { return record.Compare(a.Verdict, b.Verdict) })
	for i, result := range report.Checkers {
		if !stillFails[result.Name] && (result.Verdict == record.Violation || result.Verdict == record.Unavailable) {
			report.Checkers[i].Verdict = record.Inconclusive
		}
	}
}
