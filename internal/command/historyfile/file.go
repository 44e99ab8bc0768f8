// Package historyfile checks histories that coup did not record, such as those of Jepsen: single files in any supported
// format, and directories of them.
package historyfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/command/cli"
	"coup/internal/judge"
	"coup/internal/results/migrate"
)

// extension returns the extension of a file in lower case, ignoring a final ".gz".
func extension(path string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".gz"))
}

// jsonLines lists the extensions of JSON histories. All other files are parsed as EDN.
var jsonLines = []string{".jsonl", ".ndjson", ".json"}

// Is reports whether path names a history file, as opposed to a run directory or one of the JSON files in it.
func Is(path string) bool {
	info, err := os.Stat(path)
	return (err != nil || !info.IsDir()) &&
		slices.Contains(append([]string{".edn", ".txt", ".log"}, jsonLines...), extension(path)) &&
		(extension(path) != ".json" || !cli.IsRun(filepath.Dir(path)))
}

// register is the key given to operations that do not name one.
const register = "register"

// A File is a history file that is not part of a run directory.
type File struct {
	Path string
	// Check sets the next two fields.
	Timed  bool // its events have timestamps, not just an order
	Leases bool // some reads were served under a lease

	torn      bool              // its last line is truncated
	initial   history.Value     // see checker.Options.Initial
	arguments *history.Unquoter // has seen all arguments in the file; nil until writesStrings needs it
}

// scan passes the history's events to handleBatch, in batches.
func (h *File) scan(handleBatch func([]history.Event) error) error {
	var values history.Unquoter
	values.Argument(h.initial)
	return h.read(func(events []history.Event) error {
		for i := range events {
			e := &events[i]
			e.Key = cmp.Or(e.Key, register)
			h.Leases = h.Leases || e.Lease && e.Type == history.OK
			h.Timed = !e.Untimed
			if e.Type == history.Invoke {
				values.Argument(e.Value)
				continue
			}
			migrate.HistoryEvent(e)
			value, held := e.Value, e.Held
			if values.Result(e); (e.Value != value || e.Held != held) && h.writesStrings() {
				e.Value, e.Held = value, held
			}
		}
		return handleBatch(events)
	})
}

// writesStrings reports whether any argument in the file is a quoted integer. Such a history distinguishes 7 from "7",
// also before that argument. Only the first call reads the file, and a pipe cannot be read ahead.
func (h *File) writesStrings() bool {
	if h.arguments == nil {
		h.arguments = new(history.Unquoter)
		if info, err := os.Stat(h.Path); err == nil && info.Mode().IsRegular() {
			_ = (&File{Path: h.Path}).read(func(events []history.Event) error { // the main pass reports any error
				for _, e := range events {
					if e.Type == history.Invoke {
						h.arguments.Argument(e.Value)
					}
				}
				return nil
			})
		}
	}
	probe := history.Event{Held: history.Text("0")}
	h.arguments.Result(&probe)
	return probe.Held != history.Int(0)
}

// read passes the events to yield as the file has them, in batches.
func (h *File) read(yield func([]history.Event) error) error {
	file, err := openHistory(h.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	if !slices.Contains(jsonLines, extension(h.Path)) {
		return history.ScanEDN(file, yield)
	}
	lines := eventLines(file)
	defer lines.Close()
	h.torn, err = history.Scan(lines, h.Path, yield)
	return err
}

// lineOf returns the line that holds the nth event of a JSON history. For other formats it returns n, which is already
// a line number.
func (h *File) lineOf(n int) int {
	if !slices.Contains(jsonLines, extension(h.Path)) {
		return n
	}
	file, err := openHistory(h.Path)
	if err != nil {
		return n
	}
	defer file.Close()
	lines := eventLines(file)
	defer lines.Close()
	return history.LineOf(lines, n)
}

// damage returns a message for each defect of the file.
func (h *File) damage() (all []string) {
	if h.torn {
		all = append(all, fmt.Sprintf("The last line of %s is incomplete.", filepath.Base(h.Path)))
	}
	return all
}

// Check checks the history. If ctx is canceled and the checker does not stop in time, the verdict is inconclusive.
func (h *File) Check(ctx context.Context, options checker.Options) (checker.Report, error) {
	h.initial = options.Initial
	of := *h // a copy, because an abandoned checker may keep modifying it
	report, err := checkUntil(ctx,
		func() (checker.Report, error) { return checker.CheckStream(ctx, of.scan, of.damage, options) })
	if format, ok := errors.AsType[*history.FormatError](err); ok {
		if format.Path == "" { // a checker reported it, which counts events instead of lines
			format.Line = h.lineOf(format.Line)
		}
		format.Path = h.Path
	}
	if !errors.Is(err, errTooLate) {
		*h = of
		return withFailures(report), err
	}
	return checker.Report{Verdict: record.Inconclusive, Reasons: []record.Reason{{Verdict: record.Inconclusive,
		Text: "The check was interrupted before it reached a verdict."}}}, nil
}

// gracePeriod is how long an interrupted checker may take to return.
const gracePeriod = 700 * time.Millisecond

var errTooLate = errors.New("interrupted before a verdict was reached")

// checkUntil runs check and waits for its verdict. Once ctx is canceled it waits only briefly and then returns
// errTooLate, because some searches ignore cancellation.
func checkUntil(ctx context.Context, check func() (checker.Report, error)) (report checker.Report, err error) {
	done := make(chan struct{})
	var late checker.Report
	var failed error
	go func() {
		defer close(done)
		late, failed = check()
	}()
	select {
	case <-done:
		return late, failed
	case <-ctx.Done():
	}
	select {
	case <-done:
		return late, failed
	case <-time.After(gracePeriod):
		return checker.Report{}, errTooLate
	}
}

// withFailures adds the distinct failures to the report of a standalone history.
func withFailures(checked checker.Report) checker.Report {
	checked.DistinctFailures = judge.HistoryFailures(checked.Reasons)
	return checked
}
