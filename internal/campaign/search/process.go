package search

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/process"
	"coup/internal/results/rundir"
	"coup/internal/run/imageplan"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// The files through which a search and the process of one cluster communicate, in a temporary directory.
const (
	fileAssignment = "assignment.json"
	fileOutcome    = "outcome.json"
	// fileStop exists before the process is interrupted. A signal alone is lost if it reaches a process in new
	// namespaces before that has a handler.
	fileStop = "stop"
)

// Processes runs each cluster in a coup process of its own, which gives it its own network.
type Processes struct {
	Program string // empty for this program
	// Command, with a directory as its --assignment, calls ReadAssignment and Assignment.Run.
	Command spec.Spec
	Binary  string    // the program for the nodes that the user named; may be empty
	CPUs    int       // the GOMAXPROCS of each process; 0 for the default
	Stderr  io.Writer // gets the messages of a process that produced no verdict
}

// An Assignment is the part of a runner.Setup that the process of a cluster cannot derive from its options.
type Assignment struct {
	Options         runner.Options
	Results, Binary string // Options omits them from its JSON
	Skipped         []record.SkippedFault
	Command         []string
	Keep            map[string][]byte
	Known           []checker.KnownFailure
	EarlierPasses   []rundir.Pass
	Images          imageplan.Policy
	CPUs            int
	Member          Member

	dir string
}

// A childResult is a runner.Conclusion, or the error that takes its place.
type childResult struct {
	Report checker.Report
	// Omitted holds the length of Reason.Omitted, which has no JSON form, by the index of the reason. A search needs only
	// to know how many anomalies were classified.
	Omitted          map[int]int
	Dir              string
	Unwritten, Error string
	InvalidOption    *systems.OptionError // set if that is the kind of Error
}

// Run implements [Search.Run]. The cluster that leads has all CPUs and prints its messages at once, as a single run
// does. An additional one has a lower priority, so that it does not slow that one down.
func (p Processes) Run(ctx, killCtx context.Context, s runner.Setup, m Member) (runner.Conclusion, error) {
	if m.Leads || m.Role == clusters.Confirmation || m.Role == clusters.Confined {
		p.CPUs = 0
	}
	dir, err := os.MkdirTemp("", "coup-worker-")
	if err != nil {
		return runner.Conclusion{}, err
	}
	defer os.RemoveAll(dir)
	a := Assignment{Options: s.Options, Results: s.Options.Results, Binary: p.Binary, Command: s.Command, Keep: s.Keep,
		Known: s.Known, EarlierPasses: s.EarlierPasses, Images: s.Images, CPUs: p.CPUs, Member: m}
	for _, l := range s.Skipped {
		a.Skipped = append(a.Skipped, record.SkippedFault{Fault: l.Fault.Name,
			Reason: strings.TrimPrefix(l.Reason.Error(), l.Fault.Name+" ")})
	}
	if err := rundir.WriteState(filepath.Join(dir, fileAssignment), a); err != nil {
		return runner.Conclusion{}, err
	}
	stopCtx, stop := context.WithCancel(killCtx)
	defer stop()
	defer context.AfterFunc(ctx, func() {
		_ = os.WriteFile(filepath.Join(dir, fileStop), nil, 0o600) // the signal almost always suffices
		stop()
	})()
	events := &receiver{to: s.Observer}
	child := process.Child{Program: p.Program, Arguments: p.Command.With("assignment", dir).Args(), Stdout: events,
		Background: m.Additional()}
	if m.Leads {
		child.Stderr = p.Stderr
	}
	var o childResult
	ended := campaign.Run(stopCtx, killCtx, child, func(process.Result) (record.Verdict, error) {
		return "", readJSON(filepath.Join(dir, fileOutcome), &o)
	})
	switch {
	case ended.Problem != nil && ctx.Err() != nil && !events.any:
		return runner.Conclusion{}, errNotStarted
	case ended.Problem != nil:
		_, _ = io.WriteString(p.Stderr, format.Visible(string(ended.Stderr)))
		return runner.Conclusion{}, childError(ended.Problem.Text)
	case o.InvalidOption != nil:
		return runner.Conclusion{}, o.InvalidOption
	case o.Error != "":
		return runner.Conclusion{}, errors.New(o.Error)
	}
	for i := range o.Report.Reasons {
		o.Report.Reasons[i].Omitted = make([]record.Reason, o.Omitted[i])
	}
	c := runner.Conclusion{Report: o.Report, Dir: o.Dir}
	if o.Unwritten != "" {
		c.Unwritten = errors.New(o.Unwritten)
	}
	return c, nil
}

// A childError is a sentence that says why the process of a cluster has no result.
type childError string

func (e childError) Error() string { return string(e) }

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// ReadAssignment reads the assignment that Processes has written to dir.
func ReadAssignment(dir string) (Assignment, error) {
	a := Assignment{dir: dir}
	err := readJSON(filepath.Join(dir, fileAssignment), &a)
	a.Options.Results, a.Options.Binary = a.Results, a.Binary
	return a, err
}

// Directories returns the directories in which the cluster's process leaves files for others.
func (a Assignment) Directories() []string {
	return []string{a.dir, a.Results, a.Member.Dir}
}

// Faults returns the faults to inject into a system.
func (a Assignment) Faults(of systems.System) ([]nemesis.Fault, error) {
	if len(a.Options.Faults) == 0 {
		return nil, nil
	}
	return catalogue.Parse(strings.Join(a.Options.Faults, ","), systems.Faults(of)...)
}

// Run completes s from the assignment, and executes it with run, which is like runner.Run. It sends the run's events to
// stdout, and leaves the conclusion for Processes. The caller must already handle interrupts.
func (a Assignment) Run(ctx, killCtx context.Context, s runner.Setup, stdout io.Writer,
	run func(ctx, killCtx context.Context, s runner.Setup) (runner.Conclusion, error)) error {
	if _, err := os.Stat(filepath.Join(a.dir, fileStop)); err == nil {
		return errNotStarted
	}
	runtime.GOMAXPROCS(a.CPUs) // the environment variable would also limit the nodes
	events := newSender(stdout)
	s.Observer, s.Command, s.Keep, s.Known, s.Skipped = events, a.Command, a.Keep, a.Known, nil
	s.Images = a.Images
	s.EarlierPasses = a.EarlierPasses
	for _, f := range a.Skipped {
		s.Skipped = append(s.Skipped, catalogue.LeftOut{Fault: nemesis.Fault{Name: f.Fault}, Reason: errors.New(f.Reason)})
	}
	leave := a.Member.join(&s, events)
	report := a.Member.reportLeftovers(&s)
	c, err := run(ctx, killCtx, s)
	leave()
	report()
	events.close()
	o := childResult{Report: c.Report.Bounded(), Omitted: map[int]int{}, Dir: c.Dir}
	for i, reason := range o.Report.Reasons {
		o.Omitted[i] = len(reason.Omitted)
	}
	if err != nil {
		o.Error = err.Error()
		o.InvalidOption, _ = errors.AsType[*systems.OptionError](err)
	}
	if c.Unwritten != nil {
		o.Unwritten = c.Unwritten.Error()
	}
	return rundir.WriteJSON(filepath.Join(a.dir, fileOutcome), o)
}
