package batch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/series"
)

// Result is what came of a cell.
type Result struct {
	Cell
	Verdict checker.Verdict `json:"verdict"`
	Reasons []string        `json:"reasons"`
	SeenBy  []string        `json:"seen_by,omitempty"` // the checkers whose reasons made the verdict
	Took    time.Duration   `json:"took_ns"`
	// Untested is why the cell cannot have reached the failure that it expects; empty if it can have.
	Untested string `json:"untested,omitempty"`
	// its records, below the folder of the batch; empty where none are kept
	Dir    string `json:"dir,omitempty"`
	Run    string `json:"run,omitempty"`    // folder of the run, for bisect
	Story  string `json:"story,omitempty"`  // the least that shows the failure
	Failed []Cell `json:"failed,omitempty"` // that do again just what failed
}

// Report is what came of a batch.
type Report struct {
	Schema  int             `json:"schema"` // 1
	Profile string          `json:"profile"`
	Verdict checker.Verdict `json:"verdict"`
	Began   time.Time       `json:"began"`
	Took    time.Duration   `json:"took_ns"`
	Cells   []Result        `json:"cells"`
	Undone  []Cell          `json:"undone"` // skipped, or not run because of the budget or an interrupt
	Budget  time.Duration   `json:"budget_ns"`
	// the cell that was under way when the batch was killed or interrupted
	Begun *Result `json:"begun,omitempty"`
}

// Batch is one under way.
type Batch struct {
	Profile
	Dir     string // its folder
	Program string // coup
	Before  Report // what was done before it was interrupted
	Told    func(Result)
}

const (
	// forStories is the part of the budget that is left for making failures small.
	forStories = 0.15
	// mostForStories is the most: a soak of days needs the time for itself.
	mostForStories = time.Hour
	// leastSlot is the least time for a cell: below that no fault would come.
	leastSlot = 40 * time.Second
)

// Fits says why the cells have too little time; nil if they have enough.
func (p Profile) Fits() error {
	slot := leastSlot
	for _, c := range p.Cells {
		slot = max(slot, c.Least*3/2) // see overhead
	}
	needed, sharing := taken(p.Cells)
	if needed += slot * time.Duration(sharing); needed > p.Budget-p.forStories() {
		least := time.Duration(float64(needed)/(1-forStories)).Round(time.Minute) + time.Minute
		return fmt.Errorf("%v is too short for %s: use %v, or fewer cells", p.Budget, format.Of(len(p.Cells), "cell"), least)
	}
	return nil
}

func (p Profile) forStories() time.Duration {
	return min(time.Duration(forStories*float64(p.Budget)), mostForStories)
}

// taken is the time of the cells that say how long they last, and how many others share the rest.
func taken(cells []Cell) (fixed time.Duration, sharing int) {
	for _, c := range cells {
		if c.Missing != "" {
			continue
		}
		if fixed += c.ownSlot(); c.Lasts == 0 {
			sharing++
		}
	}
	return fixed, sharing
}

// ownSlot is the time for a cell that says how long it lasts; 0 for any other.
func (c Cell) ownSlot() time.Duration { return c.Lasts * 3 / 2 } // see overhead

// slot is the time for the first of these cells.
func (p Profile) slot(cells []Cell, left time.Duration) time.Duration {
	if own := cells[0].ownSlot(); own > 0 {
		return min(own, left)
	}
	fixed, sharing := taken(cells)
	// Cells come before stories: a machine that was slow may have taken the time of the last ones.
	return max((left-p.forStories()-fixed)/time.Duration(sharing), min(leastSlot, left/time.Duration(len(cells))))
}

// Run does the cells. When stopCtx ends, the one under way is ended and judged, and the others are left undone.
func (b Batch) Run(stopCtx, killCtx context.Context) Report {
	r, before := b.Before, b.Before.Begun
	r.Begun = nil
	if r.Schema, r.Profile = 1, b.Name; r.Began.IsZero() {
		r.Began = time.Now().UTC()
	}
	r.Budget = b.Budget
	ends := time.Now().Add(b.Budget - r.Took)
	// For the case that it is killed; in the end the report is written again.
	keep := func(begun *Result, rest []Cell) {
		soFar := r
		soFar.Begun, soFar.Undone = begun, append(slices.Clip(r.Undone), rest...)
		soFar.judge()
		_ = soFar.Write(b.Dir)
	}
	prepared := map[string]bool{}
	for i, cell := range b.Cells {
		if cell.Missing != "" {
			r.Undone = append(r.Undone, cell)
			continue
		}
		slot := b.slot(b.Cells[i:], time.Until(ends))
		if stopCtx.Err() != nil || slot < cmp.Or(cell.Lasts, leastSlot/2) {
			r.Undone = append(r.Undone, cell)
			continue
		}
		result := Result{Cell: cell, Dir: fmt.Sprintf("cells/%s", time.Now().UTC().Format("150405.000"))}
		if before != nil && before.same(cell) {
			result.Dir, before = before.Dir, nil // the same cell may come again
		}
		keep(&result, b.Cells[i:])
		began := time.Now()
		if err := b.prepare(stopCtx, cell, prepared); err != nil {
			result.Verdict, result.Reasons, result.Took = checker.Harness, []string{err.Error()}, time.Since(began)
		} else {
			b.do(stopCtx, killCtx, &result, slot)
		}
		ends = ends.Add(time.Since(began) - result.Took) // which counts what a soak did before it was interrupted
		r.Cells = append(r.Cells, result)
		r.Took = b.Budget - time.Until(ends)
		if stopCtx.Err() != nil && (result.Verdict == checker.Inconclusive || result.Verdict == checker.Harness) {
			r.Begun = &result
		}
		keep(r.Begun, b.Cells[i+1:])
		b.Told(result)
	}
	b.stories(stopCtx, killCtx, &r, ends)
	b.bound(r)
	r.Took = b.Budget - time.Until(ends)
	r.judge()
	return r
}

// Merge makes one report of those of several shards.
func Merge(parts []Report) Report {
	all := Report{Schema: 1}
	for _, p := range parts {
		if all.Began.IsZero() {
			all.Began = p.Began
		}
		all.Profile, all.Took = p.Profile, all.Took+p.Took
		all.Cells, all.Undone = append(all.Cells, p.Cells...), append(all.Undone, p.Undone...)
	}
	all.judge()
	return all
}

func (r *Report) judge() {
	r.Verdict = checker.Pass
	if len(r.Undone) > 0 || len(r.Cells) == 0 {
		r.Verdict = checker.Inconclusive
	}
	for _, c := range r.Cells {
		if !c.AsExpected() {
			r.Verdict = checker.Worst(r.Verdict, c.Verdict)
		}
	}
}

// overhead is what a command needs beside the time that it is told: to start nodes, read all at the end, check and
// clean up.
func overhead(command string, slot time.Duration) time.Duration {
	switch command {
	case "sweep":
		return min(5*time.Second, slot/10)
	case "soak": // which checks as it goes
		return min(slot/3, time.Minute)
	}
	return min(slot/3, 15*time.Second+slot/20)
}

// runSummary is what the commands print with --json, as far as it is needed here.
type runSummary struct {
	Verdict  checker.Verdict   `json:"verdict"`
	Reasons  []json.RawMessage `json:"reasons"` // texts, or reasons of checkers
	Run      string            `json:"run"`
	Stats    *checker.Stats    `json:"stats"` // of a run
	OK       int               `json:"ok"`    // of a soak
	Coverage json.RawMessage   `json:"coverage"`
	Failures []failure         `json:"failures"`
	Runs     json.RawMessage   `json:"runs"`
	Took     time.Duration     `json:"took_ns"` // also what came before a soak was interrupted
	Seed     uint64            `json:"seed"`    // of a soak, as are the windows
	Windows  []struct {
		Verdict checker.Verdict `json:"verdict"`
		Dir     string          `json:"dir"`
	} `json:"windows"`
}

// failure is one of a sweep in the simulator.
type failure struct {
	Seed    uint64          `json:"seed"`
	Verdict checker.Verdict `json:"verdict"`
}

// run is the folder of the run that tells why a command failed: that of a soak is the window by which it ended.
func (t runSummary) run() string {
	for _, w := range t.Windows {
		if w.Dir != "" && w.Verdict == t.Verdict {
			return w.Dir
		}
	}
	return t.Run
}

// runs are those of a sweep on real nodes. One in the simulator has their number in the same place.
func (t runSummary) runs() (all []series.Run) {
	_ = json.Unmarshal(t.Runs, &all)
	return all
}

// do does a cell, as a process of its own, and says what came of it.
func (b Batch) do(stopCtx, killCtx context.Context, r *Result, slot time.Duration) {
	folder := filepath.Join(b.Dir, filepath.FromSlash(r.Dir))
	arguments := r.arguments(slot)
	if again := takeUp(stopCtx, r.Cell, folder); again != nil {
		arguments = again
	}
	arguments = append(arguments, "--json", "--results="+folder)
	child, err := b.execute(stopCtx, killCtx, r.Cell, slot+slot/5, arguments)
	code := child.ExitCode
	var t runSummary
	if err == nil {
		err = child.Decode(&t)
	}
	r.Took, r.Verdict = max(child.Took, t.Took), checker.Harness
	if err == nil && t.Verdict.ExitCode() != code {
		err = fmt.Errorf("its verdict is %s", t.Verdict)
	}
	if errors.Is(err, errTimeUp) {
		r.Verdict, r.Reasons = checker.Inconclusive,
			[]string{fmt.Sprintf("It came to no verdict within %v.", r.Took.Round(time.Second))}
		return
	}
	if err != nil {
		r.Reasons = []string{fmt.Sprintf("It came to no verdict, and ended with code %d: %v", code, err)}
		return
	}
	r.Verdict, r.Run = t.Verdict, t.run()
	for _, reason := range t.Reasons {
		text, by := textOf(reason, t.Verdict)
		r.Reasons = append(r.Reasons, text)
		if by != "" && !slices.Contains(r.SeenBy, by) {
			r.SeenBy = append(r.SeenBy, by)
		}
	}
	for _, run := range t.runs() {
		for _, reason := range run.Reasons {
			r.Reasons = append(r.Reasons, fmt.Sprintf("seed %d: %s", run.Seed, reason.Text))
			if reason.Verdict == t.Verdict && !slices.Contains(r.SeenBy, reason.Checker) {
				r.SeenBy = append(r.SeenBy, reason.Checker)
			}
		}
	}
	if r.Expect != "" && r.Verdict == r.Expect {
		r.Untested = t.untested()
	}
	if !r.AsExpected() {
		r.Failed = failed(r.Cell, arguments, t)
	}
	if r.Verdict == checker.Pass && r.Command[0] != "soak" { // days have a page of their own
		_ = os.RemoveAll(folder) // what stays is counted in the end
		r.Dir, r.Run = "", ""
	}
}

// arguments are those of coup that do a cell in so much time.
func (c Cell) arguments(slot time.Duration) []string {
	name, all := c.Command[0], slices.Clone(c.Command)
	add := func(flag string, value any) {
		if !hasFlag(all, flag) {
			all = append(all, fmt.Sprintf("--%s=%v", flag, value))
		}
	}
	add(commands[name], cmp.Or(c.Lasts, (slot-overhead(name, slot)).Truncate(time.Second)))
	if name == "sweep" {
		add("seeds", 0)
		add("keep-going", true)
	}
	return all
}

func hasFlag(arguments []string, name string) bool {
	return slices.ContainsFunc(arguments,
		func(a string) bool { return a == "--"+name || strings.HasPrefix(a, "--"+name+"=") })
}

// textOf is the text of a reason in either form, and the checker that found it if it made the verdict.
func textOf(raw json.RawMessage, verdict checker.Verdict) (text, by string) {
	if json.Unmarshal(raw, &text) == nil {
		return text, ""
	}
	var reason checker.Reason
	_ = json.Unmarshal(raw, &reason) // a form that nobody knows has no text
	if reason.Verdict == verdict {
		by = reason.Checker
	}
	return reason.Text, by
}

// errTimeUp is why a command has no verdict that took far longer than it should, as on a busy machine.
var errTimeUp = errors.New("the time was up")

// execute runs a cell's command. When the limit is reached the command is interrupted, and checks what it has recorded.
func (b Batch) execute(stopCtx, killCtx context.Context, cell Cell, limit time.Duration,
	arguments []string) (process.Result, error) {
	child, err := process.Child{Program: cmp.Or(cell.Program, b.Program), Arguments: arguments, Limit: max(limit, 1)}.
		Run(stopCtx, killCtx)
	if err == nil && child.ExitCode < 0 && (child.TimedOut || stopCtx.Err() != nil) { // it had no signal handler yet
		err = errTimeUp
	}
	return child, err
}

// bound removes the records of the cells that need most, until the others have room. What they came to stays.
func (b Batch) bound(r Report) {
	sizes, sum := make([]int64, len(r.Cells)), int64(0)
	for i, c := range r.Cells {
		if c.Dir != "" {
			sizes[i] = sizeOf(filepath.Join(b.Dir, filepath.FromSlash(c.Dir)))
			sum += sizes[i]
		}
	}
	for sum > b.Disk {
		largest := 0
		for i, s := range sizes {
			if s > sizes[largest] {
				largest = i
			}
		}
		if sizes[largest] == 0 || os.RemoveAll(filepath.Join(b.Dir, filepath.FromSlash(r.Cells[largest].Dir))) != nil {
			return
		}
		sum, sizes[largest], r.Cells[largest].Dir = sum-sizes[largest], 0, ""
	}
}

func sizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // what cannot be read counts nothing
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

// Interrupted is the report of a batch that did not come to its end.
func Interrupted(dir string) (r Report, err error) {
	text, err := os.ReadFile(filepath.Join(dir, FileReport))
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, err
	}
	if len(r.Undone) == 0 && r.Begun == nil {
		return r, errors.New("all of its cells are done")
	}
	return r, nil
}

// Resume takes up a batch that was cut off: what was done stays done.
func (b *Batch) Resume(before Report) {
	before.Cells = slices.DeleteFunc(before.Cells,
		func(r Result) bool { return before.Begun != nil && before.Begun.same(r.Cell) })
	for _, done := range before.Cells { // each stands for one, though several may be the same
		if i := slices.IndexFunc(b.Cells, done.same); i >= 0 {
			b.Cells = slices.Delete(b.Cells, i, i+1)
		}
	}
	b.Before, b.Before.Undone = before, nil
}

// takeUp returns the arguments by which a cell goes on that was under way when the batch was killed; nil if it begins
// anew. Only a soak keeps what it did. A command that was left alone ends by itself: that is awaited.
func takeUp(ctx context.Context, c Cell, folder string) []string {
	dir, err := report.Latest(filepath.Join(folder, "runs"))
	if err != nil {
		return nil
	}
	for deadline := time.Now().Add(longestEnd); report.UnderWay(dir) && time.Now().Before(deadline); {
		if process.Sleep(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	switch {
	case c.Command[0] != "soak" || !runner.IsSoak(dir):
		_ = os.RemoveAll(folder) // nothing of it counts
		return nil
	case runner.Resumable(dir) != nil: // it had ended, and nobody heard of it
		return []string{"check", dir}
	}
	return []string{"soak", "--resume=" + dir}
}

// longestEnd is how long a command takes at most that was interrupted: it heals the cluster, and judges what there is.
const longestEnd = 5 * time.Minute
