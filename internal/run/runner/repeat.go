package runner

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/judge/requests"
	"coup/nemesis"
	"coup/workload"
)

const (
	// maxRefusedValues bounds the values that wait for their repetition, since each costs a new key.
	maxRefusedValues = 16
	// repeatGrace is how long the workload has to succeed with a refused kind by itself.
	repeatGrace = time.Second
	// The pause between two repetitions of a request doubles from firstRepeatPause to maxRepeatPause. Each unknown outcome
	// makes its key harder to check, so after one the limit is maxUnknownPause.
	firstRepeatPause, maxRepeatPause, maxUnknownPause = 20 * time.Millisecond, 500 * time.Millisecond, 3 * time.Second
	// maxUnknownRepeats is the number of unknown outcomes after which a request is left for the end of the run.
	maxUnknownRepeats = 16
	// repeatInterval is the shortest time between the repetitions of different requests.
	repeatInterval = 5 * time.Millisecond
)

// A repeater sends the requests again that were refused without an excuse, one at a time, until their kinds succeed. It
// is a tracker and a generator.
type repeater struct {
	nopTracker
	ledger *requests.Ledger
	load   workload.Load
	nodes  []string
	beside bool // it may send requests while the load runs
	ending bool // the faults are over

	faults      map[int]bool  // the active ones, by ID
	excusedTill time.Duration // requests that were invoked earlier have an excuse

	states   map[*requests.Streak]*repetition
	inFlight *repetition
	process  int
	next     time.Duration // of the next look at the ledger
}

// A repetition is the state of one refused request.
type repetition struct {
	sent, unknown int
	due           time.Duration
	read          bool // the latest request only read its key
	impossible    bool // the load cannot repeat it
}

func newRepeater(model string, expected []string) *repeater {
	ledger := requests.NewLedger(model, expected)
	ledger.MaxValues = maxRefusedValues
	return &repeater{ledger: ledger, faults: map[int]bool{}, process: requests.FirstRepeatProcess,
		states: map[*requests.Streak]*repetition{}}
}

func (r *repeater) completed(request workload.Op, done *history.Op) {
	op := *done
	op.Process = request.Process
	if op.AskedLease = request.Lease; op.F == history.Dequeue && history.ReportsEmpty(op.Error) {
		op.Outcome = history.OK
	}
	r.ledger.Add(&op, r.excused(&op))
}

// excused reports whether a request that has just completed overlapped a fault.
func (r *repeater) excused(op *history.Op) bool {
	return len(r.faults) > 0 || op.Invoke < r.excusedTill
}

func (r *repeater) faulted(e nemesis.Event) {
	switch {
	case e.Result == nemesis.ResultHealed && r.faults[e.ID]:
		delete(r.faults, e.ID)
		r.excusedTill = e.End
	case e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && !judge.Installed(e).Routine:
		r.faults[e.ID] = true
		r.ledger.Excuse(e.Start)
	}
}

// oldest returns the oldest streak that can be repeated and satisfies a condition, or nil.
func (r *repeater) oldest(now time.Duration, fits func(*requests.Streak, *repetition) bool) *requests.Streak {
	for _, s := range r.ledger.Streaks() {
		if !r.ledger.Owed(s, now) || s.Node != "" && !slices.Contains(r.nodes, s.Node) {
			continue
		}
		if r.states[s] == nil {
			r.states[s] = new(repetition)
		}
		if state := r.states[s]; !state.impossible && fits(s, state) {
			return s
		}
	}
	return nil
}

// awaited returns the oldest streak that began by a time and still needs a success, or nil.
func (r *repeater) awaited(now, by time.Duration) *requests.Streak {
	return r.oldest(now, func(s *requests.Streak, _ *repetition) bool { return s.Tries[0] <= by })
}

// due returns the repetition to send now, if there is one.
func (r *repeater) due(now time.Duration) (op workload.Op, ok bool) {
	if r.inFlight != nil || now < r.next {
		return op, false
	}
	failingValues := 0
	s := r.oldest(now, func(s *requests.Streak, state *repetition) bool {
		if s.Value != 0 && len(s.Tries) >= requests.MinTries {
			if failingValues++; failingValues > 1 { // one decides the verdict, so the others wait for it
				return false
			}
		}
		return now >= state.due && (r.ending || now >= s.Request.Return+repeatGrace && state.unknown < maxUnknownRepeats)
	})
	if r.next = now + repeatInterval; s == nil {
		return op, false
	}
	state, was := r.states[s], s.Request
	op = workload.Op{F: was.F, Key: was.Key, Value: was.In, Lease: was.AskedLease, Class: was.Class, Form: was.Forms}
	repeat := workload.Repeat
	if s.Value != 0 {
		repeat = workload.RepeatValue
	}
	// Overwriting a register would hide that it has lost its value, so a read comes first.
	if _, overwrites := was.OnRegister(); overwrites && s.Changes && s.Value == 0 && !state.read {
		op, state.read = workload.Op{F: history.Read, Key: was.Key}, true
	} else if op, ok = repeat(r.load, op); ok {
		state.read = false
	} else {
		state.impossible = true
		return op, false
	}
	op.Process, op.Node, op.Patient, r.inFlight = r.process, r.nodeFor(s, state.sent, now), true, state
	if op.Last {
		r.process++
	}
	return op, true
}

// nodeFor returns the node for the nth repetition: the one that refused, and then the others that serve, in turn.
func (r *repeater) nodeFor(s *requests.Streak, n int, now time.Duration) string {
	if s.Node != "" {
		return s.Node
	}
	nodes := slices.DeleteFunc(slices.Clone(r.nodes), func(node string) bool {
		return !r.ledger.Serves(node, s.Changes, now)
	})
	if len(nodes) == 0 {
		nodes = r.nodes
	}
	return nodes[(max(0, slices.Index(nodes, s.Request.Asked))+n)%len(nodes)]
}

// loadNodes returns the nodes for the load while a streak, which may be nil, is awaited. Clients avoid a node
// that refuses them, so they are sent back before it would cease to count as serving.
func (r *repeater) loadNodes(s *requests.Streak, now time.Duration) []string {
	if s != nil && s.Node != "" && !r.ledger.Serves(s.Node, s.Changes, now+requests.ServingTime/2) {
		return []string{s.Node}
	}
	return r.nodes
}

// Next implements workload.Generator.
func (r *repeater) Next(now time.Duration) workload.Next {
	switch op, due := r.due(now); {
	case due:
		return workload.Next{Kind: workload.Invoke, Op: op}
	case r.inFlight != nil:
		return workload.Next{Kind: workload.Wait, At: workload.Never}
	case r.awaited(now, now) == nil:
		return workload.Next{Kind: workload.Done}
	}
	return workload.Next{Kind: workload.Wait, At: r.next}
}

// Completed implements workload.Generator.
func (r *repeater) Completed(e history.Event) {
	if load, repeats := r.load.(workload.Repeater); repeats {
		load.Repeated(e)
	}
	state, limit := r.inFlight, maxRepeatPause
	if r.inFlight = nil; e.Type == history.Info {
		r.process++
		state.unknown++
		limit = maxUnknownPause
	}
	if !state.read {
		state.due = e.Time + min(firstRepeatPause<<min(state.sent, 10), limit)
		state.sent++
	}
}

// Ask implements workload.Generator.
func (r *repeater) Ask(nodes []string) { r.nodes = nodes }

// trackRefusals starts to follow the requests of a load. A simulated run repeats them only at its end, so that its seed
// keeps its faults and operations.
func (l *loop) trackRefusals(load workload.Load) {
	_, simulated := l.world.(Simulation)
	if l.repeater.load, l.repeater.beside = load, !simulated; !l.hasBackgroundFaults() {
		if l.track(l.repeater); !simulated {
			l.postponeFaults()
		}
	}
}

// trackRefusalsOfMembers starts to follow requests after background faults, which may have changed the membership.
func (l *loop) trackRefusalsOfMembers() {
	members := l.nodes
	if s, changes := l.world.(interface{ FinalMembers() []string }); changes {
		members = s.FinalMembers()
	}
	l.recordIncident(record.Incident{Kind: record.IncidentMembers, At: l.world.Now(), Nodes: members})
	l.repeater.ledger.Members = members
	l.track(l.repeater)
}

// repeatBeside sends a repetition while the load runs, if one is due and no fault is active.
func (l *loop) repeatBeside(now time.Duration) {
	r := l.repeater
	if !l.injector.idle() {
		return
	}
	if clear(r.faults); r.beside { // an injection that failed has no event for its healing
		r.Ask(l.nodes)
		if op, due := r.due(now); due {
			l.submit(r, op)
		}
	}
}

// repeatRefused ends the recovery check. It repeats the refused requests until each kind has succeeded, or one has
// failed for longer than an outage may last.
func (l *loop) repeatRefused(load workload.Load) {
	r, begun := l.repeater, l.world.Now()
	r.Ask(l.nodes)
	r.ending, r.beside = true, false
	confirming := func() bool {
		c, can := load.(workload.Confirmer)
		return can && c.Confirming()
	}
	if len(l.missed) > 0 || l.broken() || r.awaited(begun, begun) == nil && !confirming() {
		return
	}
	const step = "repeat refused requests"
	l.begin(step)
	l.drive(r, begun+repeatGrace) // alone, they have no conflicts

	// The load shows which nodes serve, and that only the repeated requests fail.
	r.beside = true
	oldest, limit := r.awaited(l.world.Now(), begun), l.deadline(l.repeatBound())
	for (oldest != nil || confirming()) && !l.broken() && !(oldest != nil && limit.over()) {
		load.Ask(r.loadNodes(oldest, l.world.Now()))
		l.drive(load, l.world.Now()+pollInterval)
		was := oldest
		if oldest = r.awaited(l.world.Now(), begun); was != nil && was.Ended {
			limit = l.deadline(l.repeatBound())
		}
	}
	load.Ask(l.nodes)
	r.beside = false
	if l.drain(); oldest != nil && !oldest.Ended && !l.broken() {
		limit.miss(progress.GoalRepeated, shortfall{text: oldest.String()})
		l.failed(step, "no "+oldest.String()+" succeeded", begun)
		return
	}
	l.drive(r, l.world.Now()+repeatGrace) // for the refusals of this step
	l.drain()
	l.done(step, "", begun)
}

// repeatBound returns how long a request must fail from now on until that is an outage.
func (l *loop) repeatBound() time.Duration {
	o := l.requirements()
	o.Restart = l.traits.Restart(l.options.Nodes)
	recovery := max(0, progress.RecoveredAt(l.pastFaults(), o)-l.world.Now())
	return recovery + checker.MaxGap + 2*l.traits.Failover + 2*(maxUnknownPause+l.options.OpTimeout)
}
