package batch

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/campaign"
	"coup/internal/judge/recurrence"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
)

// CurrentBuildFlag makes `coup replay` and `coup bisect` test the program as it is now.
const CurrentBuildFlag = "current-build"

// A Replay is the outcome of one execution of a reproducer.
type Replay struct {
	failurerecord.Replay
	Title string        `json:"title"` // of the failure that it looked for
	Took  time.Duration `json:"took_ns"`

	cutShort bool
}

// cellFor returns the cell of the whole profile in whose terms a failure is replayed: the one that is most like the
// cell that found it, among those with the same system and settings.
func (b Batch) cellFor(e *failurerecord.Entry) (best Cell, ok bool) {
	p := e.Reproducer
	found := spec.Parse(p.Cell).Key()
	distance := func(c Cell) []int { // the same version matters most
		own := c.spec().Key()
		return []int{own.Only(spec.Program).Distance(found.Only(spec.Program), nil),
			own.Distance(found, c.Subject.Implied())}
	}
	for _, c := range b.whole() {
		fits := c.Subject.System == e.System && p.Fits(c.Subject)
		if p.Command != nil {
			fits = (fits || e.CommandOnly()) && c.Program == p.Program && c.sameButSeed(p.Command)
		}
		if fits && (!ok || slices.Compare(distance(c), distance(best)) < 0) {
			best, ok = c, true
		}
	}
	return best, ok
}

func (b Batch) whole() []Cell {
	if b.Whole == nil {
		return b.Cells
	}
	return b.Whole
}

// applyProfile labels the failures of the record by the profile's lists. It returns the IDs of those that this batch
// should replay, the one that has waited longest first.
func (b Batch) applyProfile(record *failurerecord.Record) (ids []string) {
	for _, c := range b.whole() {
		for _, h := range record.Systems {
			_, err := os.Stat(h.File)
			if now := c.Subject.System; h.File != "" && os.IsNotExist(err) && h.Name == now.Name && now.File != "" &&
				record.History(now).Latest.IsZero() {
				record.Move(h.System, now) // the system file has been renamed
			}
		}
	}
	for _, e := range slices.SortedStableFunc(slices.Values(record.Entries), func(a, b *failurerecord.Entry) int {
		return a.Reproducer.Replayed.At.Compare(b.Reproducer.Replayed.At)
	}) {
		c, ok := b.cellFor(e)
		if !ok && e.Fixed == nil && (e.CommandOnly() ||
			slices.ContainsFunc(b.whole(), func(c Cell) bool { return c.Subject.System == e.System })) {
			e.Reproducer.Problem = "no cell of " + b.Name + " has the settings under which it was found"
		}
		if !ok || c.Expect != "" { // a replay cannot tell whether its failure is the expected one
			continue
		}
		if !e.CommandOnly() {
			record.Relabel(e, c.allKnown())
		}
		if e.Fixed == nil && e.Reproducer.Exists() && c.Missing == "" && slices.ContainsFunc(b.Cells, c.same) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// replayFailures replays each open or known failure once, and then those that may be fixed until that is settled.
func (b Batch) replayFailures(stopCtx, killCtx context.Context, r *Report, onReplay func()) (took time.Duration) {
	var ids []string
	b.update(r, func(record *failurerecord.Record) { ids = b.applyProfile(record) })
	return b.replayInTurn(stopCtx, killCtx, r, ids, b.forReplays(), func(e *failurerecord.Entry) bool {
		onReplay()
		return e.MayBeFixed()
	})
}

// replayInTurn replays the entries one after another, within an allowance. After each replay that was decided, again
// reports whether its entry gets another turn. The time that it returns excludes the cells' Prepare commands.
func (b Batch) replayInTurn(stopCtx, killCtx context.Context, r *Report, ids []string, allowance time.Duration,
	again func(*failurerecord.Entry) bool) (took time.Duration) {
	for ; len(ids) > 0 && stopCtx.Err() == nil; ids = ids[1:] {
		record, _ := failurerecord.Load(b.Results) // update reports errors
		e := record.Entry(ids[0])
		if e == nil || !e.Reproducer.Exists() {
			continue
		}
		c, ok := b.cellFor(e)
		left, first := allowance-took, took == 0
		if !ok || left < time.Second || !first && left < e.Reproducer.Budget*5/4 {
			continue
		}
		replay := b.replay(stopCtx, killCtx, r.Began, c, e, record.Evidence(e), left-overheadOfInterrupt(left))
		took, r.Replays = took+replay.Took, append(r.Replays, replay)
		b.update(r, func(record *failurerecord.Record) {
			if replay.cutShort && (!first || stopCtx.Err() != nil) { // it keeps its place in the rotation
				record.Observe(replay.Test)
			} else {
				record.Replayed(replay.Replay)
			}
			e = record.Entry(e.ID)
		})
		_ = os.RemoveAll(b.replayDir()) // the record has kept what it needs
		if b.OnReplay != nil {
			b.OnReplay(replay)
		}
		if e != nil && replay.Outcome != failurerecord.Undecided && e.Reproducer.Problem == "" && again(e) && r.Warnings == nil {
			ids = append(ids, e.ID)
		}
	}
	return took
}

// dirReplay is the results directory of the current replay, within the directory of the batch.
const dirReplay = "replay"

func (b Batch) replayDir() string { return filepath.Join(b.Dir, dirReplay) }

// again returns the arguments of a command that runs a recorded failure again, on the cell's system as it is now.
func (c Cell) again(command, run string, number int, budget time.Duration) []string {
	s := spec.New(command, run).With("failure", number).With("budget", budget).With(CurrentBuildFlag, true)
	return append(s.Args(), c.replayFlags()...)
}

// replay runs the reproducer of an entry on the system of a cell, as it is now.
func (b Batch) replay(stopCtx, killCtx context.Context, round time.Time, c Cell, e *failurerecord.Entry, run string,
	limit time.Duration) Replay {
	p := e.Reproducer
	r := Replay{Title: e.Failure().Title,
		Entry: e.ID, Of: p.Dir, Outcome: failurerecord.Undecided, Test: b.newTest(c, round)}
	arguments := c.again("replay", run, p.Number, p.Budget)
	if p.Command != nil {
		arguments = p.Command
	}
	known, err := c.knownFlag(arguments[0], b.replayDir())
	if err = cmp.Or(err, b.prepare(stopCtx, c)); err != nil {
		r.Problem = err.Error()
		return r
	}
	var t replayOutput
	command := c.child(limit, append(withOutput(arguments, b.replayDir()), known...))
	if p.Command == nil {
		command.Environment = []string{runner.BatchResultsVariable + "=" + b.Results}
	}
	child := campaign.Run(stopCtx, killCtx, command, t.reader(arguments[0]))
	r.Took, r.Test = child.Took, b.newTest(c, round)
	if child.Problem == nil {
		c.addOutcome(r.Test, t.Outcome, arguments, b.replayDir())
	}
	// A replay may use several clusters, and reports only the one that came closest.
	attempts, _ := fs.Glob(os.DirFS(b.replayDir()), "runs/replay/*") // the pattern is well formed
	for _, dir := range attempts {
		dir = filepath.Join(b.replayDir(), dir)
		if verdict, err := rundir.LoadVerdict(dir); err == nil {
			r.Test.AddRun(dir, verdict)
		}
	}
	r.Test.Runs, r.Test.Injected, r.Test.Attempted, r.Test.Skipped = 0, nil, nil, nil
	r.Build = c.Subject.Identify(t.Dir)
	if slices.Contains(c.Subject.Settings, spec.Simulated) {
		r.Build = c.Subject.SimulatorBuild()
	}
	all := checker.Report{Verdict: t.Verdict}
	for _, s := range r.Test.Sightings {
		all.DistinctFailures = append(all.DistinctFailures, s.Failure)
	}
	answer := recurrence.AnotherBuild.Judge(e.Failure(), all, t.Gone || p.Command != nil)
	switch {
	case t.Reproduced, answer == recurrence.Reproduced, answer == recurrence.Other && e.CommandOnly():
		r.Outcome = failurerecord.Reproduced
	case answer == recurrence.Other:
		r.Problem = "another failure appeared, which may hide it: " + r.Test.Sightings[0].Failure.Signature
	case child.TimedOut || stopCtx.Err() != nil:
		r.Problem, r.cutShort = fmt.Sprintf("it was interrupted after %v", child.Took.Round(time.Second)), true
	case child.Problem != nil:
		r.Problem = child.Problem.Text
	case answer == recurrence.Absent, t.Missed: // the record knows best which builds have the bug
		if relaxed := relaxedSince(run, t.Dir, e.Failure()); relaxed != "" {
			r.Problem = "it passed, but the system file no longer has the same " + relaxed
		} else {
			r.Outcome = failurerecord.Passed
		}
	default:
		r.Problem = cmp.Or(t.Conclusion, "its verdict is "+string(t.Verdict))
	}
	return r
}
