package exits

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// maxExitDelay is how long after an exit the run may be notified of it. A server is considered permanently gone only
// after several seconds.
const maxExitDelay = 10 * time.Second

// Lives tracks each node's responses and the faults that targeted it, across restarts. A life is the time from a start
// to the next exit. All times are relative to clock.
type Lives struct {
	clock time.Time
	// answered holds, for each node, the send times of the requests that it responded to: all recent ones, and the last
	// one before those. The latest time alone is not enough, because an exit may be noticed only after the node has
	// restarted and responded again.
	answered map[string][]time.Duration
	hit      map[string]faultHit // the latest fault that targeted each node
	damaged  map[string]string   // the fault that may have modified each node's disk
	// refused holds the latest fault that only refused writes, after which a node must be able to start. It is forgotten
	// once the node has served after a later restart.
	refused map[string]refusedWrites
	// recovery tracks the nodes in damaged whose disk has only failed calls. Such a node's files are known to be intact
	// once it has served after a later power loss, which discards whatever the failed calls left in the page cache.
	recovery map[string]diskRecovery
	// faultlessLog holds, by path, the parts of each log that were written while the node had no diskFault.
	faultlessLog map[string][]logPart
	// reportedLog holds how many bytes of each log belong to first starts whose failure has been reported.
	reportedLog map[string]int64
	skews       map[string][]skew // by node, oldest first
}

// diskRecovery is the progress of a node since its disk failed a call.
type diskRecovery struct {
	killedAt time.Duration // when it next lost power; 0 until then
	served   bool          // it responded after that
}

type refusedWrites struct {
	fault    string
	killedAt time.Duration // when the node was next killed; 0 until then
}

type faultHit struct {
	fault string
	at    time.Duration
}

func newLives() Lives {
	return Lives{answered: map[string][]time.Duration{}, hit: map[string]faultHit{}, damaged: map[string]string{},
		refused: map[string]refusedWrites{}, recovery: map[string]diskRecovery{},
		faultlessLog: map[string][]logPart{}, reportedLog: map[string]int64{}, skews: map[string][]skew{}}
}

// Rebase rebases all times on a new clock, for the next window of a soak.
func (l Lives) Rebase(clock time.Time) Lives {
	if l.answered == nil {
		l = newLives()
		l.clock = clock
	}
	passed := clock.Sub(l.clock)
	for _, all := range l.answered {
		for i := range all {
			all[i] -= passed
		}
	}
	for node, hit := range l.hit {
		l.hit[node] = faultHit{hit.fault, hit.at - passed}
	}
	clear(l.skews) // a window ends with its faults healed and its nodes settled
	l.clock = clock
	return l
}

// Responded records that a node responded to a request that was sent at the given time.
func (l Lives) Responded(node string, asked time.Duration) {
	l.answered[node] = append(l.answered[node], asked)
	if r := l.recovery[node]; r.killedAt > 0 && asked > r.killedAt {
		l.recovery[node] = diskRecovery{served: true}
	}
	if r := l.refused[node]; r.killedAt > 0 && asked > r.killedAt {
		delete(l.refused, node)
	}
}

// last returns the send time of the latest request before the given time that the node responded to.
func (l Lives) last(node string, before time.Duration) (asked time.Duration, known bool) {
	asked = math.MinInt64
	for _, at := range l.answered[node] {
		if at < before {
			asked, known = max(asked, at), true
		}
	}
	return asked, known
}

// Prune discards response times that are too old to distinguish one life from the next, except for the latest of them.
func (l Lives) Prune(now time.Duration) {
	for node, all := range l.answered {
		if now-all[0] < 2*maxExitDelay {
			continue
		}
		last, known := l.last(node, now-maxExitDelay)
		all = slices.DeleteFunc(all, func(at time.Duration) bool { return at < now-maxExitDelay })
		if known {
			all = slices.Insert(all, 0, last)
		}
		l.answered[node] = all
	}
}

// RecordFault records which nodes a fault targeted, and whether it may have damaged their disks.
func (l Lives) RecordFault(e nemesis.Event, class string) {
	if l.recordSkew(e); e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped {
		return
	}
	harmless := leavesFilesIntact(e)
	for _, node := range e.Targets {
		l.hit[node] = faultHit{e.Fault, e.Start}
		if r, is := l.refused[node]; is && e.Processes[node].State == "dead" {
			l.refused[node] = refusedWrites{r.fault, e.End}
		}
		r, tracked := l.recovery[node]
		switch {
		case e.Damage != nil || e.Shown != nil || class == nemesis.ClassOther && !harmless:
			l.damaged[node] = e.Fault
			delete(l.recovery, node) // the node may not have read the damaged part yet
		case e.Fault == "fail-write" || e.Fault == "full-disk":
			l.refused[node] = refusedWrites{fault: e.Fault}
		case class == nemesis.ClassDisk && !harmless || e.CrashPoint.FailedCall():
			if tracked || l.damaged[node] == "" {
				l.recovery[node] = diskRecovery{}
			}
			l.damaged[node] = e.Fault
		case tracked && !r.served && e.Processes[node].State == "dead":
			l.recovery[node] = diskRecovery{killedAt: e.End}
		}
	}
}

// leavesFilesIntact reports whether a node must be able to start after a fault, even though its class may damage disks.
// That holds for a slow or stalled disk, and for any power loss, also one that tears a write.
func leavesFilesIntact(e nemesis.Event) bool {
	f := nemesis.Recorded(e)
	// A fault whose only evidence is the node's exit is a plain power loss, and modifies nothing else.
	return slices.Equal(f.Evidence, []nemesis.Evidence{nemesis.OfDeath}) || f.Stalls() ||
		slices.Contains([]string{"slow-fsync", "torn-write", "kill-voters"}, e.Fault) ||
		strings.HasPrefix(e.Fault, "stall@")
}

// suspectDisk returns the fault that may be the reason why a node cannot start, or "" if there is none.
func (l Lives) suspectDisk(node string) string {
	if l.recovery[node].served {
		return ""
	}
	return l.damaged[node]
}

// after returns the name of the latest fault if it started after the given time, and "" otherwise.
func (l Lives) after(at time.Duration) string {
	latest := faultHit{at: at}
	for _, hit := range l.hit {
		if hit.at > latest.at {
			latest = hit
		}
	}
	return latest.fault
}

// A Context is the state of a run when it learns of an exit. All times are on the clock of its Lives.
type Context struct {
	At          time.Duration // when the process exited
	Began       time.Duration // when it had started; 0 if that is unknown
	Load        time.Duration // when the workload began; 0 if it has not
	LatestFault time.Duration // when a fault was last injected or healed
	ActiveFault string        // a fault that is active or being injected; empty if none
	Earlier     []Exit        // of all nodes
}

// Exit combines a node's exit with what is known about that node.
func (l Lives) Exit(d cluster.Death, c Context) Exit {
	e := Exit{Death: d, at: c.At, damaged: l.suspectDisk(d.Node), early: c.Load == 0 || c.At < c.Load}
	began := time.Duration(-1)
	for _, earlier := range c.Earlier {
		if earlier.Node == d.Node {
			began, e.served = earlier.at, e.served || earlier.answered
			if earlier.at > c.LatestFault && !earlier.early {
				e.repeats++
			}
		}
	}
	began = cmp.Or(c.Began, began)
	asked, known := l.last(d.Node, e.at)
	e.answered = known && asked > began
	e.served = e.served || known && !e.answered || d.Life > 0
	if hit := l.hit[d.Node]; hit.fault != "" && hit.at > began {
		e.under = hit.fault
	}
	e.under = cmp.Or(c.ActiveFault, e.under)
	if e.under == "" && d.Exit == cleanExit { // its parent may have stopped it, and a fault may have prevented the restart
		e.under = l.after(e.at)
	}
	active, _ := nemesis.Find(c.ActiveFault)
	e.skew, e.skewing = l.skewAt(e), active.Class == nemesis.ClassClock
	return e
}
