package search

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/cluster/outside"
	"coup/internal/judge/clusters"
	"coup/internal/machine"
	"coup/internal/process"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
)

// A Member identifies a cluster of a search to the process that runs it.
type Member struct {
	Number int // from 1
	Role   clusters.Role
	Leads  bool   // it is the first cluster of a search that grows
	Dir    string // holds the claims, the dismissals and the outside writes of all clusters
}

// Additional reports whether the cluster only uses idle CPUs.
func (m Member) Additional() bool { return m.Role == clusters.Additional }

// Confined reports whether the files of the machine must be read-only for its nodes.
func (m Member) Confined() bool { return m.Additional() || m.Role == clusters.Confined }

// A claim is a symbolic link with the name of a move, because creating one is atomic. Its target is its owner's number.
const claimPrefix = "claim "

// claim implements [schedule.Team.Claim]. If the directory fails, each cluster plays every move.
func (m Member) claim(move string) bool {
	link := filepath.Join(m.Dir, claimPrefix+url.PathEscape(move))
	return !errors.Is(os.Symlink(strconv.Itoa(m.Number), link), fs.ErrExist) || m.owns(link)
}

func (m Member) owns(link string) bool {
	owner, _ := os.Readlink(link)
	return owner == strconv.Itoa(m.Number)
}

// withdraw hands the moves of a cluster that has ended back to the others.
func (m Member) withdraw() {
	entries, _ := os.ReadDir(m.Dir)
	for _, entry := range entries {
		if link := filepath.Join(m.Dir, entry.Name()); m.owns(link) {
			_ = os.Remove(link)
		}
	}
}

func (m Member) dismissal() string { return filepath.Join(m.Dir, fmt.Sprint("dismissed ", m.Number)) }

// dismiss makes the cluster end after its current episode, with the usual checks.
func (m Member) dismiss() { _ = os.WriteFile(m.dismissal(), nil, 0o600) } // otherwise it ends with its duration

func (m Member) outsideFile() string { return filepath.Join(m.Dir, fmt.Sprint("outside ", m.Number)) }

// outside returns the shared directories in which the cluster's nodes have tried to write.
func (m Member) outside() (dirs []string) {
	_ = readJSON(m.outsideFile(), &dirs) // it seldom exists
	return dirs
}

// reportOutside makes the writes of a cluster known to outside, until ctx is done and once more then.
func (m Member) reportOutside(ctx context.Context, c outside.Observer) {
	for last := false; !last; {
		last = process.Sleep(ctx, time.Second) != nil
		writes, _ := c.OutsideWrites()
		if dirs := outside.Directories(writes, func(w outside.Write) bool { return w.Shared }); len(dirs) > 0 {
			_ = rundir.WriteJSON(m.outsideFile(), dirs) // without it, a failure counts
			<-ctx.Done()
		}
	}
}

// A Measurement describes the first cluster of a search that grows, at the end of its warm-up.
type Measurement struct {
	Usage
	Alone string // why no other cluster may run beside it, as a clause; empty if one may
}

// A measurer is an Observer that is told of the Measurement.
type measurer interface{ Measured(Measurement) }

// A proofObserver is an Observer that receives a violation before its cluster is removed.
type proofObserver interface{ Proven(checker.Report) }

// join makes a run the member's. It must be called in the cluster's own process.
// The caller must call leave after the run.
func (m Member) join(s *runner.Setup, events sender) (leave func()) {
	o, start := &memberObserver{sender: events, member: m}, s.Start
	s.Observer, s.Team = o, schedule.Team{Claim: m.claim, Additional: m.Additional(), Dismissed: o.dismissed.Load}
	s.Aside = m.Role != clusters.Planned
	var reporting sync.WaitGroup
	running, cancel := context.WithCancel(context.Background())
	s.Start = func(ctx context.Context, options cluster.Options) (_ cluster.Cluster, err error) {
		o.began = o.takeSample()
		o.cluster, err = start(ctx, options)
		if c, sees := o.cluster.(outside.Observer); sees {
			reporting.Go(func() { m.reportOutside(running, c) })
		}
		return o.cluster, err
	}
	leave = func() {
		cancel()
		reporting.Wait()
	}
	s.Proven = func(c runner.Conclusion) {
		leave() // whether the violation counts depends on the writes outside {data}
		events.send(event{Proven: new(c.Report.Bounded())})
	}
	return leave
}

// A memberObserver measures the first cluster, and tells an additional one when to end.
type memberObserver struct {
	sender
	member    Member
	cluster   cluster.Cluster
	dismissed atomic.Bool

	began    sample   // before the nodes started
	warming  []sample // during the warm-up; nil at other times
	repeated bool     // the nodes were started many times before the workload
	formed   sample   // when that began
}

// A sample holds the totals of the cluster's processes.
type sample struct {
	at     time.Time
	cpu    time.Duration
	memory uint64
}

// measuredTime is the end of the warm-up that is measured. Clients may still be starting before that.
const measuredTime = 400 * time.Millisecond

// Step implements runner.Observer.
func (o *memberObserver) Step(s runner.Step) {
	o.sender.Step(s)
	switch {
	case !o.member.Leads:
	case s.Name == runner.StepFirstStart && !o.repeated:
		o.repeated, o.formed = true, o.takeSample()
	case s.Name != runner.StepWarmUp:
	case s.State == runner.StepBegan:
		o.warming = []sample{o.takeSample()}
	case s.State == runner.StepDone:
		m := o.measure()
		o.send(event{Measured: &m})
		fallthrough
	default:
		o.warming = nil
	}
}

// Progress implements runner.Observer.
func (o *memberObserver) Progress(p runner.Progress) {
	o.sender.Progress(p)
	if o.warming != nil {
		o.warming = append(o.warming, o.takeSample())
	}
	if _, err := os.Stat(o.member.dismissal()); err == nil {
		o.dismissed.Store(true)
	}
}

func (o *memberObserver) measure() (m Measurement) {
	from, to := o.warming[0], o.takeSample()
	for _, s := range o.warming {
		if to.at.Sub(s.at) >= measuredTime {
			from = s
		}
	}
	if to.at.Sub(from.at) < measuredTime/2 {
		return Measurement{Alone: "the warm-up was too short to measure a cluster"}
	}
	if !o.repeated {
		o.formed = o.warming[0]
	}
	m.Usage = Usage{CPUs: (to.cpu - from.cpu).Seconds() / to.at.Sub(from.at).Seconds(),
		Start: o.formed.cpu - o.began.cpu, Memory: to.memory}
	if err := o.checkApart(); err != nil {
		m.Alone = err.Error()
	}
	return m
}

// checkApart returns why no other cluster may run beside this one, or nil.
func (o *memberObserver) checkApart() error {
	if c, ok := o.cluster.(interface{ CheckApart() error }); ok {
		return c.CheckApart()
	}
	return errors.New("this environment cannot keep clusters apart")
}

// takeSample measures this process, its descendants, and the processes that a daemon runs for the cluster.
func (o *memberObserver) takeSample() sample {
	s := sample{at: time.Now()}
	var others []int
	if c, ok := o.cluster.(interface{ ProcessRoots() []int }); ok {
		others = c.ProcessRoots()
	}
	s.cpu, s.memory = machine.Used(others...)
	return s
}
