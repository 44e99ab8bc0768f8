package runner

import (
	"fmt"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
)

// A Regression is the earlier failure that a run looks for, as the file of a regression test describes it.
type Regression struct {
	Path      string `json:"path"`
	Title     string `json:"title,omitempty"`
	Signature string `json:"signature,omitempty"` // empty if the file names no failure
	Failed    int    `json:"failed,omitempty"`
	Tries     int    `json:"tries,omitempty"`  // 0 if it was not measured
	Build     string `json:"build,omitempty"`  // as in rundir.Info; empty if builds cannot be told apart
	Commit    string `json:"commit,omitempty"` // likewise
	// Overridden names the flags for which the run has other values than the file.
	Overridden []string `json:"overridden,omitempty"`
}

// Sought returns the sentences that say what a run has looked for, or "" if the file names no failure.
func (r Regression) Sought() string {
	if r.Signature == "" {
		return ""
	}
	text := fmt.Sprintf("%s looks for the failure %q", r.Path, r.Signature)
	if r.Tries > 0 {
		text += fmt.Sprintf(", which %s showed in %d of %s", r.oldBuild(), r.Failed, format.Of(r.Tries, "run"))
	}
	if len(r.Overridden) > 0 {
		text += ". This run overrides its " + strings.Join(r.Overridden, " and ")
	}
	return text + "."
}

func (r Regression) oldBuild() string {
	switch {
	case r.Commit != "":
		return "commit " + r.Commit
	case r.Build != "":
		return "build " + r.Build
	}
	return "an earlier build"
}

// describe adds the failure to the record of a new run. A run on the build that had the failure cannot pass, because
// its bug is still there. r may be nil.
func (r *Regression) describe(info *rundir.Info) {
	if r == nil || r.Signature == "" {
		return
	}
	record.AddNotes(&info.Scope, record.NoteRegression, r.Sought())
	otherCommit := r.Commit != "" && info.Commit != "" && r.Commit != info.Commit
	if r.Build == "" || r.Build != info.Build || otherCommit || len(r.Overridden) > 0 {
		return
	}
	info.Findings = append(info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
		Text: fmt.Sprintf("This is the build that had the failure %q, so its bug is still there.", r.Signature),
		Waiver: fmt.Sprintf("delete `on build %s` from %s if you have fixed something that coup cannot see, such as a "+
			"library or an image", r.Build, r.Path)})
}
