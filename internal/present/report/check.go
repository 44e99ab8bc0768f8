package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/plaintext"
)

// Verdict is the content of verdict.json.
type Verdict struct {
	Schema int `json:"schema"` // 1
	checker.Report
}

// LoadVerdict reads the verdict.json of the run in dir.
func LoadVerdict(dir string) (checker.Report, error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, fileVerdict))
	if err != nil {
		return checker.Report{}, fmt.Errorf("read the verdict of %s: %w: run `coup check` to create it", dir, err)
	}
	var v Verdict
	if err := json.Unmarshal(text, &v); err != nil {
		return checker.Report{}, fmt.Errorf("%s: %w", filepath.Join(dir, fileVerdict), err)
	}
	if v.Schema != schema {
		return checker.Report{}, fmt.Errorf("%s has schema %d; this program reads schema %d",
			filepath.Join(dir, fileVerdict), v.Schema, schema)
	}
	return v.Report, nil
}

// An UnwrittenError means that a run was checked, but its report files could not all be written, for example on a full
// disk or in another user's directory. The checker.Report returned with it is complete.
type UnwrittenError struct{ Err error }

func (e *UnwrittenError) Error() string { return "the report could not be written: " + e.Err.Error() }

func (e *UnwrittenError) Unwrap() error { return e.Err }

// Check checks the run in dir, and rewrites verdict.json, report.html, summary.md, junit.xml and the visualizations of
// non-linearizable keys. It also works on a killed run, whose verdict is either violation or inconclusive.
//
// The report is valid if the error is nil or an *UnwrittenError. Any other error means that the directory cannot be
// read, or is a *ProgramError. The run's files are then unchanged.
func Check(ctx context.Context, dir string) (checker.Report, error) {
	info, err := loadInfo(filepath.Join(dir, fileInfo))
	if err != nil {
		return checker.Report{}, err
	}
	if err := info.CanCheck(); err != nil {
		return checker.Report{}, err
	}
	return checkAndWrite(ctx, dir, info, false)
}

// Check completes run.json and checks the run like the function [Check]. It uses info even if run.json cannot be
// written.
func (r *Run) Check(ctx context.Context, info Info) (checker.Report, error) {
	info.RecordVersion, info.LogSizes = recordVersion, r.logSizes
	unwritten := r.seal(info)
	report, err := checkAndWrite(ctx, r.dir, info, r.ReportOnlyFailures)
	if more, ok := errors.AsType[*UnwrittenError](err); ok {
		err = more.Err
	} else if err != nil {
		return report, err
	}
	if unwritten = errors.Join(unwritten, err); unwritten != nil {
		return report, &UnwrittenError{unwritten}
	}
	return report, nil
}

// seal writes the final run.json, which includes the checksums of all recorded files.
func (r *Run) seal(info Info) error {
	seals, err := seal(r.dir)
	info.Schema, info.Lines, info.Seals = schema, r.lines, seals
	text, failure := json.Marshal(info)
	if failure == nil {
		seals[fileInfo], failure = sealInfo(text)
	}
	return errors.Join(err, failure, WriteJSON(filepath.Join(r.dir, fileInfo), info))
}

// checkAndWrite checks the run that info describes, and writes its reports.
func checkAndWrite(ctx context.Context, dir string, info Info, onlyFailures bool) (checker.Report, error) {
	evidence := loadEvidence(dir, info)
	pages := filepath.Join(dir, dirPages)
	old := os.RemoveAll(pages)
	options := info.CheckOptions()
	options.Pages = pages
	if info.Recipe != nil {
		options.Recipe = &checker.Recipe{Name: info.Recipe.Name, ElectionTimeout: info.Recipe.ElectionTimeout}
	}
	report := checker.Check(ctx, evidence, options)
	report.DistinctFailures = DistinctFailures(dir, info, evidence.Ops, report.Reasons)
	noteStrictDisks(dir, info, &report)
	report.Scope = withAdded(report.Scope, info.AddedScope)
	if onlyFailures && (report.Verdict == checker.Pass || report.Verdict == checker.Inconclusive) {
		return report, nil
	}
	if unwritten := errors.Join(old, writeRun(dir, info, evidence, report)); unwritten != nil {
		return report, &UnwrittenError{unwritten}
	}
	return report, nil
}

// Supplemented returns a report with what other clusters have tested, and with the doubts that they raise.
func Supplemented(r checker.Report, added *checker.Scope, doubts []checker.Reason) checker.Report {
	r.Scope, r.Reasons = withAdded(r.Scope, added), slices.Concat(r.Reasons, doubts)
	for _, doubt := range doubts {
		r.Verdict = checker.Worst(r.Verdict, doubt.Verdict)
	}
	return r
}

// Supplement applies [Supplemented] to the record and the reports of a run that has just ended.
func Supplement(dir string, added *checker.Scope, doubts []checker.Reason) error {
	report, err := LoadVerdict(dir)
	if err != nil {
		return err
	}
	info, err := amend(dir, func(info *Info) { info.AddedScope, info.Findings = added, append(info.Findings, doubts...) })
	if err != nil {
		return err
	}
	return writeRun(dir, info, loadEvidence(dir, info), Supplemented(report, added, doubts))
}

// writeRun writes the reports of a single run.
func writeRun(dir string, info Info, evidence checker.Evidence, report checker.Report) error {
	seen := evidence // a copy with its strings made safe for display
	seen.Faults, seen.Plan = format.Texts(slices.Concat(evidence.FirstStart, evidence.Faults), format.Readable),
		format.Texts(evidence.Plan, format.Readable)
	seen.Observations = format.Texts(evidence.Observations, format.Readable)
	draw := func(readable checker.Report) template.HTML { return drawTimeline(seen, readable) }
	return write(dir, info, seen, report, draw, nil)
}

// WriteSeries writes the reports for several runs that share one verdict, such as the windows of a soak. It writes the
// same files as for a single run: verdict.json, report.html, summary.md and junit.xml. parts is a table of the runs,
// with a header row.
func WriteSeries(dir string, info Info, report checker.Report, course *Course, parts [][]string) error {
	draw := func(readable checker.Report) template.HTML { return drawCourse(course, readable, info.Timeline.End) }
	return write(dir, info, checker.Evidence{}, report, draw, parts) // the evidence stays with the individual runs
}

// write writes all report files. draw renders the timeline from the display form of the report.
func write(dir string, info Info, seen checker.Evidence, report checker.Report, draw func(checker.Report) template.HTML,
	parts [][]string) error {
	readable := format.Texts(report, format.Readable)
	return errors.Join(
		WriteJSON(filepath.Join(dir, fileVerdict), Verdict{schema, report.Bounded()}),
		WriteWhole(Page(dir), func(w io.Writer) error {
			return writeReport(w, dir, info, seen, readable, draw(readable),
				parts)
		}),
		WriteWhole(filepath.Join(dir, fileSummary),
			func(w io.Writer) error { return writeSummary(w, info, seen, readable, parts) }),
		WriteWhole(filepath.Join(dir, fileJUnit), func(w io.Writer) error { return writeJUnit(w, info, readable) }),
	)
}
