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
	"coup/internal/process"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis/reconfig"
)

// A Member identifies a cluster of a search to the process that runs it.
type Member struct {
	Number int // from 1
	Role   clusters.Role
	Leads  bool // it is a planned cluster of a search that grows
	Light  int  // as in schedule.Team
	// SkipsOpening means that it plays only random scripts from its start, because those cost less.
	SkipsOpening bool
	// InTurn means that it is one of successive clusters, which may inherit files outside {data} from each other. It
	// reports those that it leaves.
	InTurn bool
	// Removal is as in the Measurement of the first cluster.
	Removal *reconfig.RemovalResult
	Dir     string // holds what the clusters share: claims, dismissals, outside writes and the failover time
}

// Additional reports whether the cluster only uses idle CPUs.
func (m Member) Additional() bool { return m.Role == clusters.Additional }

// Confined reports whether the files of the machine must be read-only for its nodes.
func (m Member) Confined() bool { return m.Additional() || m.Role == clusters.Confined }

// A claim is a symbolic link with the name of a move, because creating one is atomic. Its target is its owner's number.
const claimPrefix = "claim "

// claim implements [schedule.Team.Claim]. If the directory fails, each cluster plays every move.
func (m Member) claim(move string) bool {
	link := m.claimFile(move)
	return !errors.Is(os.Symlink(strconv.Itoa(m.Number), link), fs.ErrExist) || m.owns(link)
}

func (m Member) claimFile(move string) string {
	return filepath.Join(m.Dir, claimPrefix+url.PathEscape(move))
}

// release gives up a claim, if this cluster has it.
func (m Member) release(move string) {
	if link := m.claimFile(move); m.owns(link) {
		_ = os.Remove(link) // otherwise no other cluster gets it
	}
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

// A durationFile is a [schedule.SharedDuration] in a file. If that fails, a cluster keeps the time that it has.
type durationFile string

func (f durationFile) Store(d time.Duration) { _ = os.WriteFile(string(f), []byte(d.String()), 0o600) }

func (f durationFile) Load() time.Duration {
	text, _ := os.ReadFile(string(f))
	d, _ := time.ParseDuration(string(text))
	return d
}

func (m Member) openingFile() string { return filepath.Join(m.Dir, "opened") }

// noteOpened implements [schedule.Team.Opened]. If it fails, the search adds clusters once it has measured the others.
func (m Member) noteOpened() { _ = os.WriteFile(m.openingFile(), nil, 0o600) }

// hasOpened reports whether all moves of the opening have been claimed.
func (m Member) hasOpened() bool {
	_, err := os.Stat(m.openingFile())
	return err == nil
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

func (m Member) leftoversFile() string {
	return filepath.Join(m.Dir, fmt.Sprint("leftovers ", m.Number))
}

// askForLeftovers is like watchLeftovers, for a run in another process.
func (m Member) askForLeftovers(traced []outside.Write) func() []outside.Write {
	_ = rundir.WriteJSON(m.leftoversFile()+" traced", traced) // a use that is not seen excuses nothing
	return func() (left []outside.Write) {
		_ = readJSON(m.leftoversFile(), &left) // and neither does a write
		return left
	}
}

// reportLeftovers is the counterpart of askForLeftovers in the cluster's process. Call report after the run.
func (m Member) reportLeftovers(s *runner.Setup) (report func()) {
	if !m.InTurn {
		return func() {}
	}
	var traced []outside.Write
	_ = readJSON(m.leftoversFile()+" traced", &traced)
	left := watchLeftovers(s, traced)
	return func() { _ = rundir.WriteJSON(m.leftoversFile(), left()) }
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

// A proofObserver is an Observer that receives a violation before its cluster is removed.
type proofObserver interface{ Proven(checker.Report) }

// join makes a run the member's. It must be called in the cluster's own process.
// The caller must call leave after the run.
func (m Member) join(s *runner.Setup, events sender) (leave func()) {
	o, start := &memberObserver{sender: events, member: m, meter: meter{to: events, leads: m.Leads}}, s.Start
	s.Observer = o
	s.Team = schedule.Team{Claim: m.claim, Additional: m.Additional(), Light: m.Light, Dismissed: o.dismissed.Load,
		Opened: sync.OnceFunc(m.noteOpened)}
	if m.SkipsOpening {
		s.Team.Claim = func(string) bool { return false }
		s.Team.Opened = nil
	}
	if m.Leads || m.Additional() {
		s.Team.Failover = durationFile(filepath.Join(m.Dir, "failover"))
	}
	s.Aside = m.Role != clusters.Planned
	if learner, learns := s.System.(reconfig.RemovalLearner); learns && m.Removal != nil && learner.RemovalUnknown() {
		learner.LearnRemoval(*m.Removal)
	}
	var reporting sync.WaitGroup
	running, cancel := context.WithCancel(context.Background())
	s.Start = func(ctx context.Context, options cluster.Options) (cluster.Cluster, error) {
		o.meter.began = o.meter.takeSample()
		started, err := start(ctx, options)
		o.meter.cluster, o.meter.started = started, time.Now()
		if c, sees := started.(outside.Observer); sees {
			reporting.Go(func() { m.reportOutside(running, c) })
		}
		return started, err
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

// A memberObserver measures a cluster, and tells an additional one when to end.
type memberObserver struct {
	sender
	member    Member
	meter     meter
	dismissed atomic.Bool
}

// Step implements runner.Observer.
func (o *memberObserver) Step(s runner.Step) {
	o.sender.Step(s)
	o.meter.step(s)
}

// Progress implements runner.Observer.
func (o *memberObserver) Progress(p runner.Progress) {
	o.sender.Progress(p)
	o.meter.tick(p)
	if _, err := os.Stat(o.member.dismissal()); err == nil {
		o.dismissed.Store(true)
	}
}
