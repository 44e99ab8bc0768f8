package primitive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

// A DiskFault describes a fault that breaks the disk of one running node.
type DiskFault struct {
	Draw func(rng nemesis.Rand) cluster.DiskFaults
	// Ends is the text with which the node's log must end when the fault makes it exit. If Ends is empty, the node must
	// survive.
	Ends string
}

// On fills in f so that it applies d to the disk of one node.
func (d DiskFault) On(f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.Halts = nemesis.ClassDisk, []string{"disk"}, true, d.Ends != ""
	f.Minimum, f.Failpoints, f.Below, f.Uses = 1, true, cluster.Disk, append(f.Uses, nemesis.ToBreak)
	f.Proof, f.Evidence = "the node counts delayed fsyncs; after healing, no fsync is blocked", []nemesis.Evidence{nemesis.OfFailpoints}
	if d.Ends != "" {
		f.Proof = "the node has exited, and its log ends with the injected error; after healing, it runs as a new process " +
			"on a healthy disk. raftnode must exit on its own. If the fault is injected from outside the program, the disk " +
			"counts the failed operations, and a program that is still running is killed within 3 s. If it does not " +
			"respond, its disk is repaired first, and it must respond again"
		f.Evidence = nil // the class default, OfDeath, applies
	}
	if f.Do == nil {
		f.Do = d.install
	}
	return f
}

func only(f cluster.DiskFaults) func(nemesis.Rand) cluster.DiskFaults {
	return func(nemesis.Rand) cluster.DiskFaults { return f }
}

func slowSyncs(rng nemesis.Rand) cluster.DiskFaults {
	if rng.IntN(2) == 0 {
		return cluster.DiskFaults{SyncTakes: time.Hour} // in effect, until the fault is healed
	}
	return cluster.DiskFaults{SyncTakes: time.Duration(20+rng.IntN(200)) * time.Millisecond}
}

func nearlyFullDisk(rng nemesis.Rand) cluster.DiskFaults {
	room := int64(rng.IntN(8 << 10))
	return cluster.DiskFaults{Room: &room}
}

func (d DiskFault) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	b, skip := d.Target(s)
	if b == nil {
		return nil, skip
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{b.Node}}
	var err error
	if b.Was, err = b.Breaker.Process(ctx, b.Node); err == nil {
		machine := nemesis.ByMachine(s.Cluster, cluster.Disk)
		switch {
		case d.Ends != "" && machine:
			b.Breaker.ExpectExit(b.Node, cluster.AnyExit)
		case d.Ends != "":
			b.Breaker.ExpectExit(b.Node, d.Ends)
		}
		faults := d.Draw(s.Rand)
		grace := graceTimes[s.Rand.IntN(len(graceTimes))]
		outcome.Failpoints, err = b.begin(ctx, faults)
		if err == nil && d.Ends != "" && machine {
			outcome.Failpoints, err = b.fail(ctx, s.View, grace)
			if err == nil { // the probe may have used up the time
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), nemesis.StartTime)
				defer cancel()
			}
			if clock, has := s.View.(nemesis.RunClock); has && err == nil && !b.intact.IsZero() {
				outcome.IntactUntil = clock.Elapsed() - time.Since(b.intact)
			}
		}
		if errors.Is(err, errNoFailedCall) {
			b.Breaker.ExpectExit(b.Node, "")
			return nil, nemesis.Skipped(err)
		}
		if d.Ends != "" && !errors.Is(err, errUnrelatedExit) {
			// The node may exit before it responds to the request that breaks its disk.
			unanswered := err
			if outcome.Processes, err = b.StatesWithin(ctx, WriteTime, outcome.Targets, nemesis.InExactState("dead")); err != nil {
				err = errors.Join(unanswered, err)
			}
		}
	}
	return b, outcome.Unless(err)
}

// Target picks and claims a node of the healthy majority, because a disk fault has an effect only on a node that
// receives writes. If there is none, it returns nil and a skipped outcome.
func (d DiskFault) Target(s *nemesis.Scene) (*BrokenDisk, nemesis.Outcome) {
	node, err := s.Victim(nemesis.Serving(s.View, s.Cluster), nemesis.TheProcess, nemesis.TheMembership)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	return &BrokenDisk{Disk: d, Broken: BrokenNode(s, node)}, nemesis.Outcome{}
}

// BrokenDisk is an active disk fault.
type BrokenDisk struct {
	Broken
	Disk DiskFault
	Was  cluster.ProcessState // the process before the fault

	before cluster.DiskCounts // the disk's counters before the fault
	intact time.Time          // no call had failed by then; zero if unknown
}

// WriteTime is how long a node may take to write to its disk. When faults overlap, a leader may have to be elected
// first.
const WriteTime = 8 * time.Second

// begin breaks the disk. If the node must survive, it then waits until an fsync has been delayed.
func (b *BrokenDisk) begin(ctx context.Context, f cluster.DiskFaults) (map[string]cluster.Failpoints, error) {
	if broken, err := b.Inject(ctx, f); err != nil || b.Disk.Ends != "" {
		return map[string]cluster.Failpoints{b.Node: broken}, err
	}
	return b.AwaitDelay(ctx)
}

// report returns the state of the disk. It omits the clock if it can, because a pause may overlap the fault.
func (b *BrokenDisk) report(ctx context.Context) (r cluster.Failpoints, err error) {
	reporter, reports := b.Cluster.(cluster.DiskReporter)
	if !reports || !nemesis.ByMachine(b.Cluster, cluster.Disk) {
		return b.fullReport(ctx)
	}
	r.Disk, err = reporter.DiskReport(ctx, b.Node)
	return r, err
}

// Inject breaks the disk, without waiting for an effect.
func (b *BrokenDisk) Inject(ctx context.Context, f cluster.DiskFaults) (cluster.Failpoints, error) {
	// Read the counters first. The response to BreakDisk may already include the only call that the fault ever hits,
	// because that call makes the node exit or block.
	intact, unrequested := b.report(ctx)
	broken, err := b.Breaker.BreakDisk(ctx, b.Node, f)
	if b.before = intact.Disk.Counts; unrequested != nil {
		b.before = broken.Disk.Counts
	}
	return broken, err
}

// AwaitDelay waits until an fsync has been delayed since Inject. A restart of the node ends the fault but may keep the
// counters, which then prove nothing about the present.
func (b *BrokenDisk) AwaitDelay(ctx context.Context) (map[string]cluster.Failpoints, error) {
	return b.awaitReport(ctx, WriteTime, b.report, func(now cluster.Failpoints) error {
		if now.Disk.Faults == (cluster.DiskFaults{}) {
			return fmt.Errorf("the disk of %s is no longer slow", b.Node)
		}
		if now.Disk.Counts.SyncsDelayed <= b.before.SyncsDelayed {
			return fmt.Errorf("%s did not call fsync", b.Node)
		}
		return nil
	})
}

// graceTimes are the choices for how long a program may keep running after a disk error before it is killed. A short
// time keeps a later snapshot from replacing the data that the error has cost, and a long one lets the program act on
// it. The shortest comes first.
var graceTimes = []time.Duration{300 * time.Millisecond, 300 * time.Millisecond, time.Second, 3 * time.Second}

// errNoFailedCall means that the node made no call that the fault could fail. The disk has been repaired.
var errNoFailedCall = errors.New("made no disk call that could fail")

// errUnrelatedExit means that the node exited for a reason other than the disk fault.
var errUnrelatedExit = errors.New("no call to its disk failed")

// fail waits until the disk has failed a call, and then until the node exits. A node that does not exit at once
// loses power, so that data it wrongly considers durable is really lost.
func (b *BrokenDisk) fail(ctx context.Context, view nemesis.View,
	grace time.Duration) (map[string]cluster.Failpoints, error) {
	failed := func(c cluster.DiskCounts) uint64 {
		return c.SyncsFailed + c.WritesFailed + c.BytesRefused + c.ReadsFailed
	}
	asked := time.Now()
	output, err := b.awaitReport(ctx, WriteTime, b.report, func(now cluster.Failpoints) error {
		if failed(now.Disk.Counts) == failed(b.before) {
			b.intact, asked = asked, time.Now()
			return fmt.Errorf("%s %w", b.Node, errNoFailedCall)
		}
		return nil
	})
	if errors.Is(err, errNoFailedCall) { // for example, a database that overwrites files without growing them
		now, repaired := b.Breaker.BreakDisk(ctx, b.Node, cluster.DiskFaults{})
		switch {
		case repaired != nil:
			return output, repaired
		case failed(now.Disk.Counts) == failed(b.before):
			// if the fault were skipped, nothing would restart the node
			if _, ended := b.InState(ctx, []string{b.Node}, "running"); ended != nil {
				return output, fmt.Errorf("%w: %w", errUnrelatedExit, ended)
			}
			return output, err
		}
		err = nil // a call failed just before the repair
	}
	if err != nil {
		return output, err
	}
	failedAt := time.Now()
	if _, err := b.StatesWithin(ctx, graceTimes[0], []string{b.Node}, nemesis.InExactState("dead")); err == nil {
		return output, nil
	}
	if grace > graceTimes[0] {
		_, _ = b.StatesWithin(ctx, grace-graceTimes[0], []string{b.Node}, nemesis.InExactState("dead"))
	}
	ctx = context.WithoutCancel(ctx)
	if prober, can := view.(ResponseProber); can {
		prober.ProbeResponse(b.Node, failedAt, func() error { return b.lift(ctx) })
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.StartTime)
	defer cancel()
	// If it has exited by now, the page cache still holds what it has acknowledged since the error.
	return output, ensureDead(ctx, b.Cluster, b.Node)
}

// A ResponseProber is a View that can tell whether a node hangs, which a kill would hide.
type ResponseProber interface {
	// ProbeResponse returns once a node has responded to a change since a given time. If that takes long, it calls lift
	// to remove the cause. If that succeeds and the node still does not respond, the run records an outage.
	ProbeResponse(node string, since time.Time, lift func() error)
}

// lift repairs the disk of a node that is still running.
func (b *BrokenDisk) lift(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
	defer cancel()
	state, err := b.Process(ctx, b.Node)
	if err != nil {
		return err
	}
	if state.State != "running" {
		return fmt.Errorf("%s is %s", b.Node, state.State)
	}
	_, err = b.Breaker.BreakDisk(ctx, b.Node, cluster.DiskFaults{})
	return err
}

// Heal implements Installed. It verifies that the node is running, its disk has no faults, and no fsync is blocked. A
// node that was required to exit must have a new process. If it has not exited, Heal kills it first, so that data it
// wrongly considers durable is really lost.
func (b *BrokenDisk) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := b.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{b.Node}}
	state, err := b.Process(ctx, b.Node)
	if err == nil && b.Disk.Ends != "" && state.PID == b.Was.PID { // it was required to exit, but has not
		err = ensureDead(ctx, b.Cluster, b.Node)
	}
	if err == nil {
		err = b.start(ctx)
	}
	if err == nil {
		outcome.Processes, err = b.InState(ctx, outcome.Targets, "running")
	}
	if now := outcome.Processes[b.Node]; err == nil && b.Disk.Ends != "" && now.PID == b.Was.PID {
		err = fmt.Errorf("%s still has pid %d, although its disk failed", b.Node, now.PID)
	}
	if err == nil {
		bound := nemesis.ProofTime
		if b.Disk.Ends != "" {
			bound = nemesis.StartTime // the node reads its log before it responds
		}
		outcome.Failpoints, err = b.awaitReport(ctx, bound, b.report, func(now cluster.Failpoints) (err error) {
			if now.Disk.Faults == (cluster.DiskFaults{}) && now.Disk.Counts.SyncsWaiting == 0 {
				return nil
			}
			if now.Disk.Faults != (cluster.DiskFaults{}) {
				_, err = b.Breaker.BreakDisk(ctx, b.Node, cluster.DiskFaults{})
			}
			return errors.Join(err, fmt.Errorf("the disk of %s still has faults: %+v", b.Node, now.Disk))
		})
	}
	if err == nil {
		b.Breaker.ExpectExit(b.Node, "")
	}
	return outcome.Unless(err)
}

// Broken gives access to a node whose disk or clock is faulty.
type Broken struct {
	nemesis.Executor
	Breaker cluster.Breaker
	Node    string
}

func (b Broken) fullReport(ctx context.Context) (cluster.Failpoints, error) {
	return b.Breaker.Failpoints(ctx, b.Node)
}

// ShowsWithin waits until accept succeeds with the node's report on its disk and clock.
func (b Broken) ShowsWithin(ctx context.Context, bound time.Duration,
	accept func(cluster.Failpoints) error) (map[string]cluster.Failpoints, error) {
	return b.awaitReport(ctx, bound, b.fullReport, accept)
}

// awaitReport waits until accept succeeds with a result of read, and returns the latest.
func (b Broken) awaitReport(ctx context.Context, bound time.Duration,
	read func(context.Context) (cluster.Failpoints, error),
	accept func(cluster.Failpoints) error) (map[string]cluster.Failpoints, error) {
	var last cluster.Failpoints
	err := b.ProveWithin(ctx, bound, func(ctx context.Context) (err error) {
		if last, err = read(ctx); err != nil {
			return err
		}
		return accept(last)
	})
	return map[string]cluster.Failpoints{b.Node: last}, err
}

// start starts the node unless it is running. It retries, because a node that has just died may not be restartable yet.
func (b Broken) start(ctx context.Context) error {
	return b.ProveWithin(ctx, nemesis.StartTime, func(ctx context.Context) error { return b.Revive(ctx, b.Node) })
}

// BrokenNode gives access to the disk and the clock of a node.
func BrokenNode(s *nemesis.Scene, node string) Broken {
	return Broken{Cluster: s.Cluster, Breaker: s.Cluster.(cluster.Breaker), Node: node}
}

// DiskFaults lists the faults that break the disk of a running node.
var DiskFaults = []nemesis.Fault{
	DiskFault{Draw: slowSyncs}.On(nemesis.Fault{Name: "slow-fsync", Strategy: "slow disk", Uses: []nemesis.Ability{nemesis.ToSlowSyncs},
		Effect:  nemesis.Effect{Files: faultspec.FilesDelayed},
		Summary: "delay every fsync on one node by 20 to 220 ms, or until the fault is healed"}),
	DiskFault{Draw: only(cluster.DiskFaults{SyncFails: true}), Ends: "injected: fsync"}.On(nemesis.Fault{
		Name: "fail-fsync", Strategy: "disk error",
		Effect:  nemesis.MayExit(faultspec.FilesFailedCall),
		Summary: "fail every fsync on one node with EIO; the node exits or is killed, and restarts later",
		Details: "Data that the failed fsync should have persisted is lost if the node runs on, even if a later fsync " +
			"succeeds.",
	}),
	DiskFault{Draw: only(cluster.DiskFaults{WriteFails: true}), Ends: "injected: write"}.On(nemesis.Fault{
		Name: "fail-write", Strategy: "disk error",
		Effect:  nemesis.MayExit(faultspec.FilesRefused),
		Summary: "fail every write and file creation on one node with EIO; the node exits or is killed, and restarts later",
	}),
	DiskFault{Draw: nearlyFullDisk, Ends: "no space left on device"}.On(nemesis.Fault{
		Name: "full-disk", Strategy: "disk error",
		Effect:  nemesis.MayExit(faultspec.FilesRefused),
		Summary: "fill one node's disk (ENOSPC); the node exits or is killed, and restarts later with free space",
		Details: "The disk accepts up to 8 KiB more. The last write is partial.",
	}),
	tornWrite(""),
}
