package report

import (
	"context"
	"errors"
	"html/template"
	"io"
	"os"
	"path/filepath"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
	"coup/internal/secret"
)

// Check checks the run in dir, and rewrites verdict.json, report.html, summary.md, junit.xml and the visualizations of
// non-linearizable keys. It also works on a killed run, whose verdict is either violation or inconclusive.
//
// The report is valid if the error is nil or an *UnwrittenError. Any other error means that the directory cannot be
// read, or is a *ProgramError. The run's files are then unchanged.
func Check(ctx context.Context, dir string) (checker.Report, error) {
	record, err := rundir.Read(dir)
	if err != nil {
		return checker.Report{}, err
	}
	if err := record.Info.CanCheck(); err != nil {
		return checker.Report{}, err
	}
	stale := os.RemoveAll(filepath.Join(dir, rundir.DirPages))
	result := judge.Verdict(ctx, record, judge.Options{})
	if err := errors.Join(stale, rundir.WriteVerdict(dir, result.Report), Render(result)); err != nil {
		return result.Report, &rundir.UnwrittenError{Err: err}
	}
	return result.Report, nil
}

// Supplement applies judge.Supplemented to the record and the reports of a run, in place of an earlier supplement. own
// is its report without one. Each doubt must name its origin in In. The result is valid in spite of an error.
func Supplement(dir string, own checker.Report, added *record.Scope, doubts []record.Reason) (checker.Report, error) {
	result := judge.Result{Dir: dir, Report: judge.Supplemented(own, added, doubts)}
	_, err := rundir.Amend(dir, func(info *rundir.Info) { info.Supplement(added, doubts) })
	if err == nil {
		result.Info, result.Evidence, err = judge.Load(dir)
	}
	if err != nil {
		return result.Report, err
	}
	return result.Report, errors.Join(rundir.WriteVerdict(dir, result.Report), Render(result))
}

// Refresh writes the reports of the run in dir again, without checking it.
func Refresh(dir string) (err error) {
	result := judge.Result{Dir: dir}
	if result.Report, err = rundir.LoadVerdict(dir); err != nil {
		return err
	}
	if result.Info, result.Evidence, err = judge.Load(dir); err != nil {
		return err
	}
	return Render(result)
}

// Render writes the reports of a single run.
func Render(r judge.Result) error {
	seen := forDisplay(r.Evidence)
	draw := func(readable checker.Report) template.HTML { return drawTimeline(seen, readable) }
	return write(r.Dir, r.Info, seen, r.Report, draw, Answers(r.Dir, r.Report), series{})
}

// WriteSeries writes the reports for several runs that share one verdict, such as the windows of a soak. It writes the
// same files as for a single run: verdict.json, report.html, summary.md and junit.xml. parts is a table of the runs,
// with a header row.
func WriteSeries(dir string, info rundir.Info, report checker.Report, course *Course, parts [][]string) error {
	draw := func(readable checker.Report) template.HTML { return drawCourse(course, readable, info.Timeline.End) }
	// The evidence stays with the individual runs.
	return errors.Join(rundir.WriteVerdict(dir, report), write(dir, info, record.Evidence{}, report, draw,
		SoakAnswers(dir, report, GrowthLines(course.Growth)), series{parts, course.Growth}))
}

// A series holds what only the reports of several runs have. It is zero for a single run.
type series struct {
	parts  [][]string
	growth growth.Log
}

// write writes all report files. draw renders the timeline from the display form of the report.
func write(dir string, info rundir.Info, seen record.Evidence, report checker.Report,
	draw func(checker.Report) template.HTML,
	a answers.Answers, s series) error {
	info = info.Redacted()
	a = format.Texts(format.AllTexts(a, secret.Named), format.Readable)
	readable := format.Texts(format.Texts(report, secret.Named), format.Readable)
	cases := readable
	if s.parts != nil {
		cases = withoutTitles(readable)
	}
	return errors.Join(
		rundir.WriteWhole(Page(dir), func(w io.Writer) error {
			return writeReport(w, dir, info, seen, readable, draw(readable), s.parts, a)
		}),
		rundir.WriteWhole(filepath.Join(dir, fileSummary),
			func(w io.Writer) error { return writeSummary(w, info, seen, readable, s.parts, a) }),
		rundir.WriteWhole(filepath.Join(dir, fileJUnit),
			func(w io.Writer) error { return writeJUnit(w, info, cases, GrowthLines(s.growth)...) }),
	)
}
