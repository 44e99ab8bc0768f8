package runner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

// mostStarts is the number of consecutive exits before serving after which a node is considered unable to start.
const mostStarts = 3

// lateDeath is how long after an exit the run may be notified of it. A server is considered permanently gone only after
// several seconds.
const lateDeath = 10 * time.Second

// An ending is an exit of a node that coup did not cause, together with the node's state at that time.
type ending struct {
	cluster.Death
	at       time.Duration
	answered bool   // the process that exited had responded to a request
	early    bool   // the workload had not started
	repeats  int    // earlier exits of this node since the latest fault
	served   bool   // an earlier process of this node had served
	under    string // the fault that was active or had targeted this process; empty if none
	damaged  string // an earlier fault that modified the node's disk; empty if none
}

// lives tracks each node's responses and the faults that targeted it, across restarts. A life is the time from a start
// to the next exit. All times are relative to clock.
type lives struct {
	clock time.Time
	// answered holds, for each node, the send times of the requests that it responded to: all recent ones, and the last
	// one before those. The latest time alone is not enough, because an exit may be noticed only after the node has
	// restarted and responded again.
	answered map[string][]time.Duration
	hit      map[string]strike // the latest fault that targeted each node
	damaged  map[string]string // the fault that may have modified each node's disk
	refused  map[string]string // the latest fault that only refused writes, after which a node must be able to start
	// recovery tracks the nodes in damaged whose disk has only failed calls. Such a node's files are known to be intact
	// once it has served after a later power loss, which discards whatever the failed calls left in the page cache.
	recovery map[string]diskRecovery
	// undamagedLog holds, by path, how many bytes of each log were written before the node's first diskFault.
	undamagedLog map[string]int64
	// reportedLog holds how many bytes of each log belong to first starts whose failure has been reported.
	reportedLog map[string]int64
}

// diskRecovery is the progress of a node since its disk failed a call.
type diskRecovery struct {
	killedAt time.Duration // when it next lost power; 0 until then
	served   bool          // it responded after that
}

type strike struct {
	fault string
	at    time.Duration
}

func newLives() lives {
	return lives{answered: map[string][]time.Duration{}, hit: map[string]strike{}, damaged: map[string]string{},
		refused: map[string]string{}, recovery: map[string]diskRecovery{},
		undamagedLog: map[string]int64{}, reportedLog: map[string]int64{}}
}

// since rebases all times on a new clock, for the next window of a soak.
func (l lives) since(clock time.Time) lives {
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
		l.hit[node] = strike{hit.fault, hit.at - passed}
	}
	l.clock = clock
	return l
}

// heard records that a node responded to a request that was sent at the given time.
func (l lives) heard(node string, asked time.Duration) {
	l.answered[node] = append(l.answered[node], asked)
	if r := l.recovery[node]; r.killedAt > 0 && asked > r.killedAt {
		l.recovery[node] = diskRecovery{served: true}
	}
}

// last returns the send time of the latest request before the given time that the node responded to.
func (l lives) last(node string, before time.Duration) (asked time.Duration, known bool) {
	asked = math.MinInt64
	for _, at := range l.answered[node] {
		if at < before {
			asked, known = max(asked, at), true
		}
	}
	return asked, known
}

// forget discards response times that are too old to distinguish one life from the next, except for the latest of them.
func (l lives) forget(now time.Duration) {
	for node, all := range l.answered {
		if now-all[0] < 2*lateDeath {
			continue
		}
		last, known := l.last(node, now-lateDeath)
		all = slices.DeleteFunc(all, func(at time.Duration) bool { return at < now-lateDeath })
		if known {
			all = slices.Insert(all, 0, last)
		}
		l.answered[node] = all
	}
}

// struck records which nodes a fault targeted, and whether it may have damaged their disks.
func (l lives) struck(e nemesis.Event, class string) {
	if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped {
		return
	}
	// A fault whose only evidence is the node's exit is a plain power loss, and modifies nothing else.
	power := slices.Equal(nemesis.Recorded(e).Evidence, []nemesis.Evidence{nemesis.OfDeath})
	// A node must be able to start after a slow disk, and after a write torn by a power loss.
	harmless := power || e.Fault == "slow-fsync" || e.Fault == "torn-write"
	for _, node := range e.Targets {
		l.hit[node] = strike{e.Fault, e.Start}
		r, tracked := l.recovery[node]
		switch {
		case e.Damage != nil || e.Shown != nil || class == nemesis.ClassOther && !harmless:
			l.damaged[node] = e.Fault
			delete(l.recovery, node) // the node may not have read the damaged part yet
		case e.Fault == "fail-write" || e.Fault == "full-disk":
			l.refused[node] = e.Fault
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

// suspectDisk returns the fault that may be the reason why a node cannot start, or "" if there is none.
func (l lives) suspectDisk(node string) string {
	if l.recovery[node].served {
		return ""
	}
	return l.damaged[node]
}

// ending collects what the run knows about a node that exited on its own.
func (l *loop) ending(d cluster.Death) ending {
	e := ending{Death: d, at: l.whenEnded(d), damaged: l.lives.suspectDisk(d.Node)}
	e.early = l.timeline.Load == 0 || e.at < l.timeline.Load
	began := time.Duration(-1)
	for _, earlier := range l.deaths {
		if earlier.Node == d.Node {
			began, e.served = earlier.at, e.served || earlier.answered
			if earlier.at > l.worked.whole && !earlier.early {
				e.repeats++
			}
		}
	}
	if _, simulated := l.world.(Simulation); !simulated && !d.Began.IsZero() {
		began = l.world.Now() - time.Since(d.Began)
	}
	asked, known := l.lives.last(d.Node, e.at)
	e.answered = known && asked > began
	e.served = e.served || known && !e.answered || d.Life > 0
	if hit := l.lives.hit[d.Node]; hit.fault != "" && hit.at > began {
		e.under = hit.fault
	}
	e.under = cmp.Or(l.nemesis.acting(d.Node), e.under)
	if e.under == "" && d.Exit == orderly { // its parent may have stopped it, and a fault may have prevented the restart
		e.under = l.lives.after(e.at)
	}
	return e
}

// after returns the name of the latest fault if it started after the given time, and "" otherwise.
func (l lives) after(at time.Duration) string {
	latest := strike{at: at}
	for _, hit := range l.hit {
		if hit.at > latest.at {
			latest = hit
		}
	}
	return latest.fault
}

// whenEnded returns the time of an exit on the run's clock.
func (l *loop) whenEnded(d cluster.Death) time.Duration {
	now := l.world.Now()
	if _, simulated := l.world.(Simulation); !simulated && !d.At.IsZero() {
		now -= time.Since(d.At)
	}
	return now
}

// acting returns the name of a fault that is active or being injected, or "" if there is none. It ignores process
// faults that target the node itself or are still being injected.
func (s *nemesisScheduler) acting(node string) string {
	for _, l := range s.lanes {
		switch {
		// all nodes start on their own files
		case l.current != nil && l.current.healing && l.current.event.Damage != nil:
		case l.current != nil && !(s.faults[l.current.planned.Fault].Class == nemesis.ClassProcess &&
			slices.Contains(l.current.targets, node)):
			return l.current.planned.Fault
		case l.current == nil && l.busy && s.faults[l.plan[l.next].Fault].Class != nemesis.ClassProcess:
			return l.plan[l.next].Fault
		}
	}
	return ""
}

// final reports whether an exit ends the run. Otherwise the node is restarted, which is the only way to learn whether
// it can recover from its own data.
func (l *loop) final(e ending) bool {
	said, _ := e.said(l.options, l.signs)
	switch {
	case e.Again != "":
		return false
	case said.Verdict == checker.Violation || killed(e.Death):
		return true
	case e.Told:
		return false
	case e.answered:
		return e.under == ""
	}
	return !e.served || failedStarts(l.deaths, e.Node) >= mostStarts
}

// failedStarts counts a node's most recent consecutive exits before it responded to any request. Exits under a fault
// are not counted, because the fault may have kept the node from reaching its peers.
func failedStarts(all []ending, node string) (n int) {
	for _, e := range slices.Backward(all) {
		if e.Node == node && e.answered {
			break
		}
		if e.Node == node && e.under == "" {
			n++
		}
	}
	return n
}

// said classifies the exit from its status and last log lines alone; see judge. denied reports whether the operating
// system denied the node a resource.
func (e ending) said(o Options, signs systems.ExitPatterns) (found checker.Reason, denied bool) {
	if e.answered || e.served { // after a successful start, a missing file is the node's own fault
		signs.Refused = slices.DeleteFunc(slices.Clone(signs.Refused),
			func(words string) bool { return slices.Contains(systems.Missing, words) })
	}
	if e.Exit == orderly && e.Again == cluster.ItsParent { // a traceback then comes from the parent, not the server
		signs.Crashed = slices.DeleteFunc(slices.Clone(signs.Crashed),
			func(words string) bool { return words == systems.Traceback })
	}
	return judge(e.Death, o, lastLife(e.Log, signs), signs)
}

// weigh returns one finding for all exits of a node: the most severe, and among equally severe ones the last. answered
// is the send time of the last request that the node responded to.
func weigh(all []ending, answered time.Duration, o Options, signs systems.ExitPatterns) checker.Reason {
	var worst checker.Reason
	for i, e := range all {
		back := i == len(all)-1 && answered > e.at || i < len(all)-1 && all[i+1].answered
		said, denied := e.said(o, signs)
		said.Verdict, said.Text = e.means(said, denied, back, e.defective(signs), failedStarts(all[:i+1], e.Node))
		if i == 0 || checker.Compare(said.Verdict, worst.Verdict) <= 0 {
			worst = said
		}
	}
	if len(all) > 1 && worst.Verdict != checker.Pass {
		worst.Text += fmt.Sprintf(" It exited %d times by itself.", len(all))
	}
	return worst
}

// runtimeErrors are substrings of the messages with which a language runtime aborts a defective program.
var runtimeErrors = []string{"runtime error", "out of range", "out of bounds", "nil map", "assertion"}

// defective reports whether an exit shows a defect of the program even if the node never served: a crash signal, a
// broken invariant, or a panic of the language runtime. Uncaught exceptions and explicit panics do not, because
// programs also report a wrong setup that way.
func (e ending) defective(signs systems.ExitPatterns) bool {
	return crashed(e.Exit) || find(e.Log, signs.Broken) != "" || slices.ContainsFunc(e.Log, func(line string) bool {
		return strings.HasPrefix(line, "fatal error: ") || strings.Contains(line, "panic") && mentions(line, runtimeErrors)
	})
}

// orderly is the status of a successful exit.
const orderly = "exit status 0"

// asOrdered lists the exit statuses of a server that its parent process stopped, for example to change its
// configuration or role.
var asOrdered = []string{orderly, "signal: terminated", "signal: interrupt", "exit status 143", "exit status 130"}

// mostOrdered is how many times a parent process may restart its server to change its role, after each fault or before
// the first.
const mostOrdered = 2

// means returns the verdict for an exit and a short explanation. said and denied are the results of e.said, back
// reports whether the node served again afterwards, defective is the result of e.defective, and starts is the number of
// consecutive failed starts.
func (e ending) means(said checker.Reason, denied, back, defective bool, starts int) (checker.Verdict, string) {
	text := strings.TrimSuffix(said.Text, ".") + "."
	if e.Again != "" {
		text += fmt.Sprintf(" It was restarted by %s.", e.Again)
	}
	switch {
	case said.Verdict == checker.Violation && (defective || back || e.answered || e.served || !e.early):
		// An exception at the first start is a setup error, such as a missing module, and says nothing about the system.
		return checker.Violation, text
	case e.Told:
		return checker.Pass, fmt.Sprintf("%s was asked to stop, but did not exit cleanly: %s.", e.Node, e.Exit)
	case back && e.Again == cluster.ItsParent && slices.Contains(asOrdered, e.Exit) && e.Killed == "":
		if e.repeats >= mostOrdered {
			return checker.Inconclusive, text + " No fault explains so many restarts."
		}
		return checker.Pass, fmt.Sprintf("The server on %s exited (%s) and was restarted by its own parent process, "+
			"which may have requested the exit.", e.Node, e.Exit)
	case !back && !e.answered && !e.served:
		return checker.Harness, text + " It never served a request: see its log in nodes/" + e.Node +
			" of the run directory."
	case killed(e.Death) || denied:
		if back {
			return checker.Inconclusive, text + " It served again later."
		}
		return checker.Harness, text
	case e.answered && e.under == "":
		return checker.Violation, text + " It had been serving, and no fault was active."
	case back && e.under != "":
		return checker.Inconclusive, fmt.Sprintf("%s This happened during %s, and it served requests again later.", text, e.under)
	case back:
		return checker.Inconclusive, text + " It was restarted once more and then served requests."
	case e.damaged != "":
		return checker.Inconclusive, fmt.Sprintf("%s %s may have damaged its files earlier.", text, e.damaged)
	case starts >= mostStarts:
		return checker.Violation, fmt.Sprintf(
			"%s It had served requests, but cannot restart with its own data: %d consecutive starts failed.", text, starts)
	}
	return checker.Inconclusive, text + " The run ended before it served again."
}
