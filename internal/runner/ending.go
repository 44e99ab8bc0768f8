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

// mostStarts is how often in a row a node may end before it serves. Then it cannot start.
const mostStarts = 3

// lateDeath is how long after a death a run may hear of it: a server counts as gone for good only seconds later.
const lateDeath = 10 * time.Second

// ending is a node's end that nobody ordered, with what the run knew of the node then.
type ending struct {
	cluster.Death
	at       time.Duration
	answered bool   // in that life, somebody who asked it
	early    bool   // the workload had not begun
	repeats  int    // how often the node had exited before, since the latest fault
	served   bool   // in an earlier one
	under    string // the fault that was in force, or had hit it in that life; empty for none
	damaged  string // the fault that had changed its disk before; empty for none
}

// lives is what a run knows of the lives of its nodes. Times are since its clock began.
type lives struct {
	clock time.Time
	// answered is when a node was asked something that it answered: each time of late, and the last one before. A death
	// may be seen only when the node has been started again, and has answered.
	answered map[string][]time.Duration
	hit      map[string]strike // the latest fault that was aimed at a node
	damaged  map[string]string // the fault that may have changed a node's disk
}

type strike struct {
	fault string
	at    time.Duration
}

func newLives() lives {
	return lives{answered: map[string][]time.Duration{}, hit: map[string]strike{}, damaged: map[string]string{}}
}

// since has times count from then on, as the next window of a soak does.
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

// heard notes that a node answered a question.
func (l lives) heard(node string, asked time.Duration) {
	l.answered[node] = append(l.answered[node], asked)
}

// last is when a node was last asked something that it answered, of the times before a moment.
func (l lives) last(node string, before time.Duration) (asked time.Duration, known bool) {
	asked = math.MinInt64
	for _, at := range l.answered[node] {
		if at < before {
			asked, known = max(asked, at), true
		}
	}
	return asked, known
}

// forget drops answers that are too old to tell one life from the next, but for the last of them.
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

// struck notes at whom a fault was aimed.
func (l lives) struck(e nemesis.Event, class string) {
	if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped {
		return
	}
	// One that a death alone proves has taken the power, and changed nothing else.
	power := slices.Equal(nemesis.Recorded(e).Evidence, []nemesis.Evidence{nemesis.OfDeath})
	// A node must be able to start after a slow disk, and after a write that a power loss tore.
	harmless := power || e.Fault == "slow-fsync" || e.Fault == "torn-write"
	for _, node := range e.Targets {
		l.hit[node] = strike{e.Fault, e.Start}
		if (class == nemesis.ClassDisk || class == nemesis.ClassOther) && !harmless || e.Damage != nil || e.Shown != nil ||
			e.CrashPoint.FailedCall() {
			l.damaged[node] = e.Fault
		}
	}
}

// ending is what is known of a node that has ended by itself.
func (l *loop) ending(d cluster.Death) ending {
	e := ending{Death: d, at: l.whenEnded(d), damaged: l.lives.damaged[d.Node]}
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
	if e.under == "" && d.Exit == orderly { // its parent may have told it to, and been kept from starting it again
		e.under = l.lives.after(e.at)
	}
	return e
}

// after names the latest fault if that began after a moment; empty if none did.
func (l lives) after(at time.Duration) string {
	latest := strike{at: at}
	for _, hit := range l.hit {
		if hit.at > latest.at {
			latest = hit
		}
	}
	return latest.fault
}

// whenEnded is when a node ended, since the run's clock began.
func (l *loop) whenEnded(d cluster.Death) time.Duration {
	now := l.world.Now()
	if _, simulated := l.world.(Simulation); !simulated && !d.At.IsZero() {
		now -= time.Since(d.At)
	}
	return now
}

// acting names a fault that is in force, or may be, and that does not have the node dead.
func (s *nemesisScheduler) acting(node string) string {
	for _, l := range s.lanes {
		switch {
		case l.current != nil && l.current.healing && l.current.event.Damage != nil: // all start on their own files
		case l.current != nil && !(s.faults[l.current.planned.Fault].Class == nemesis.ClassProcess &&
			slices.Contains(l.current.targets, node)):
			return l.current.planned.Fault
		case l.current == nil && l.busy && s.faults[l.plan[l.next].Fault].Class != nemesis.ClassProcess:
			return l.plan[l.next].Fault
		}
	}
	return ""
}

// final reports whether the run ends with a death. Otherwise the node is started again: only that shows whether it can
// go on with its own data.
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

// failedStarts is how often a node has ended of late without an answer, while nothing kept it from the others.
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

// said is what its last words mean by themselves. denied says that the machine would not give it something.
func (e ending) said(o Options, signs systems.ExitPatterns) (found checker.Reason, denied bool) {
	if e.answered || e.served { // what is missing now is its own
		signs.Refused = slices.DeleteFunc(slices.Clone(signs.Refused),
			func(words string) bool { return slices.Contains(systems.Missing, words) })
	}
	if e.Exit == orderly && e.Again == cluster.ItsParent { // then a traceback is one that the parent logged
		signs.Crashed = slices.DeleteFunc(slices.Clone(signs.Crashed),
			func(words string) bool { return words == systems.Traceback })
	}
	return judge(e.Death, o, lastLife(e.Log, signs), signs)
}

// weigh says what the ends of one node mean: the worst decides, and among equals the last. answered is when the node
// was last asked something that it answered.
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
		worst.Text += fmt.Sprintf(" It ended %d times by itself.", len(all))
	}
	return worst
}

// runtimeErrors are in the messages with which a language runtime ends a program that is defective.
var runtimeErrors = []string{"runtime error", "out of range", "out of bounds", "nil map", "assertion"}

// defective reports whether an exit shows a defect of the program even if the node never served: a crash signal, a
// broken invariant, or a panic of the language runtime. Uncaught exceptions and explicit panics do not, because
// programs also report a wrong setup that way.
func (e ending) defective(signs systems.ExitPatterns) bool {
	return crashed(e.Exit) || find(e.Log, signs.Broken) != "" || slices.ContainsFunc(e.Log, func(line string) bool {
		return strings.HasPrefix(line, "fatal error: ") || strings.Contains(line, "panic") && mentions(line, runtimeErrors)
	})
}

// orderly is the end of a program that has done what it should.
const orderly = "exit status 0"

// asOrdered is how a server ends that its parent tells to, as one does that changes its configuration or role.
var asOrdered = []string{orderly, "signal: terminated", "signal: interrupt", "exit status 143", "exit status 130"}

// mostOrdered is how often a parent may restart its server after a fault, or without any, to change its role.
const mostOrdered = 2

// means is what an end means, in a sentence or two. said is what its last words mean, and denied says that the machine
// would not give the node something. back: it served again.
func (e ending) means(said checker.Reason, denied, back, defective bool, starts int) (checker.Verdict, string) {
	text := strings.TrimSuffix(said.Text, ".") + "."
	if e.Again != "" {
		text += fmt.Sprintf(" It was started again by %s.", e.Again)
	}
	switch {
	case said.Verdict == checker.Violation && (defective || back || e.answered || e.served || !e.early):
		// An exception at the first start is a setup error, such as a missing module, and says nothing about the system.
		return checker.Violation, text
	case e.Told:
		return checker.Pass, fmt.Sprintf("%s was told to stop, and ended otherwise: %s.", e.Node, e.Exit)
	case back && e.Again == cluster.ItsParent && slices.Contains(asOrdered, e.Exit) && e.Killed == "":
		if e.repeats >= mostOrdered {
			return checker.Inconclusive, text + " No fault explains so many restarts."
		}
		return checker.Pass, fmt.Sprintf("The server of %s ended (%s), and was started again by its own parent, "+
			"which may have told it to.", e.Node, e.Exit)
	case !back && !e.answered && !e.served:
		return checker.Harness, text + " It never served: see what it lacks by its log, in nodes/" + e.Node +
			" of the run's folder."
	case killed(e.Death) || denied:
		if back {
			return checker.Inconclusive, text + " It served again later."
		}
		return checker.Harness, text
	case e.answered && e.under == "":
		return checker.Violation, text + " It had served, and no fault was in force."
	case back && e.under != "":
		return checker.Inconclusive, fmt.Sprintf("%s That was under %s, and it served again later.", text, e.under)
	case back:
		return checker.Inconclusive, text + " It was started once more, and served."
	case e.damaged != "":
		return checker.Inconclusive, fmt.Sprintf("%s %s may have damaged its files before.", text, e.damaged)
	case starts >= mostStarts:
		return checker.Violation, fmt.Sprintf(
			"%s It had served, and cannot start again with its own data: %d starts in a row failed.", text, starts)
	}
	return checker.Inconclusive, text + " The run was over before it served again."
}
