package crashimage

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/disktrace"
	"coup/history"
	"coup/internal/judge/exits"
	"coup/internal/judge/imagetrial"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

// A trial is one start of nodes on the images of a state.
type trial struct {
	state   *state
	image   disktrace.Image // of the node that crashed
	guests  []guest
	members []string // all nodes of the cluster at that instant
	// whole means that it runs in the lane of the whole cluster, and complete that all nodes take part. A single server
	// is complete in either lane.
	whole, complete bool
	// patience is how long idle nodes may fail to serve. A careful trial gives them all the time that the system
	// declares, and lets them settle before it reads, unless it is prompt.
	patience        time.Duration
	careful, prompt bool
	due             time.Time     // if set, nodes that do not serve by then have an outage even if they are busy
	minAlone        time.Duration // how long a node without its peers runs even if it is idle
	// watch is how long the nodes run on after they have passed; see watch.go. watchCounts are raised meanwhile.
	watch       time.Duration
	watchCounts []*atomic.Int32
	// required is what the node that crashed must serve itself. A trial that surveys finds out what every node serves.
	required service
	surveys  bool
	// newClients means that it must not use the clients of an earlier trial.
	newClients bool
	data       *dataCheck // nil if the data cannot be checked
	key        imageKey
	twins      []*state // that have the same images

	recording *disktrace.Recording // nil unless the recovery is recorded
	recovery  *disktrace.Trace
	lane      *lane // nil for a control or a confirmation
	worker    *worker

	// The worker sets the remaining fields.
	finished       bool // it was not cut short
	problem        *problem
	err            error // a failure of coup or the machine
	withData       bool
	written        bool      // it has accepted writes, and returned them
	internalError  string    // the first one of a node that had accepted a write
	surveyed       service   // what every node has served
	keptClients    bool      // those of an earlier trial
	restless       bool      // the nodes were still busy when the time to settle was up
	changedData    time.Time // when the first operation was invoked that may have changed the data
	watchBegan     time.Time // zero if it has not got that far
	restartedAgain bool      // after its watch
	exits          []record.Incident
	usage          map[string]disktrace.Usage
	took, overhead time.Duration // took omits a watch in which the nodes have stayed up
}

func (t *trial) passed() bool { return t.finished && t.problem == nil && t.err == nil }

// A service is the kinds of operations that a node serves.
type service struct{ reads, writes bool }

// A problem is what went wrong in a trial.
type problem struct {
	reasons   []record.Reason       // for an exit or wrong data
	incidents []record.Incident     // the exits or log lines that the reasons follow from
	ops       []history.Op          // the history that shows wrong data
	data      *imagetrial.DataCheck // of that history
	// outage says why the nodes did not serve in time, if that is the problem. node is then the only one that did not.
	outage, node string
	excuse       string // a stall that may explain the outage
	impatient    bool   // the nodes have had less time than the system declares
	busy         bool   // the nodes were still working or waiting for a CPU when the outage was declared
}

// A worker runs trials in a sandbox, one after another.
type worker struct {
	setup   *Setup
	sandbox disktrace.Sandbox
	dir     string
	nodes   atomic.Pointer[[]cluster.Node]

	connection systems.Connection // nil until it is needed
	newClient  func() workload.Client
}

func (w *worker) disconnect() {
	if w.connection != nil {
		w.connection.Close()
		w.connection = nil
	}
}

// connect prepares the connection for a trial. It keeps that of the previous one if it may, because client programs can
// take as long to start as the nodes.
func (w *worker) connect(t *trial) (err error) {
	var nodes []cluster.Node
	for _, id := range t.members {
		nodes = append(nodes, w.sandbox.Node(id))
	}
	w.nodes.Store(&nodes)
	if t.careful || t.newClients {
		w.disconnect()
	}
	if t.keptClients = w.connection != nil; !t.keptClients {
		connection, newClient, err := w.setup.Connect(func() []cluster.Node { return *w.nodes.Load() })
		if err != nil {
			return err
		}
		w.connection, w.newClient = connection, newClient
	}
	return nil
}

// stopTimeout bounds killing the nodes of a trial.
const stopTimeout = time.Minute

// run runs a trial, and stops its nodes.
func (w *worker) run(ctx context.Context, t *trial) {
	if t.err = w.connect(t); t.err != nil {
		return
	}
	r := &recovery{worker: w, trial: t, begun: time.Now(), stalled: w.setup.Stalled(), down: map[string]time.Time{},
		responded: map[string]time.Duration{}}
	r.progressed = r.begun
	r.recover(ctx)
	ended := time.Now()
	if t.took = ended.Sub(r.begun); t.problem == nil && !t.watchBegan.IsZero() {
		t.took = t.watchBegan.Sub(r.begun)
	}
	if t.finished = ctx.Err() == nil; !t.finished {
		t.problem, t.err = nil, nil
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	usage, err := w.sandbox.Stop(stopping)
	t.usage, t.err = usage, errors.Join(t.err, err)
	if t.passed() {
		r.searchLogs()
	}
	t.overhead = time.Since(ended)
}

const (
	pollInterval = 10 * time.Millisecond
	maxPoll      = 100 * time.Millisecond // is added to it as a wait goes on, since each poll costs the node time
	// maxClusterPoll replaces maxPoll for a cluster, which costs more to poll. Other trials use the time in between.
	maxClusterPoll = time.Second
	sampleInterval = 25 * time.Millisecond
	observeTimeout = 2 * time.Second
	// Nodes are idle if at most maxBusySamples of the last idleSamples found them busy. Timers wake most servers.
	idleSamples, maxBusySamples = 20, 4
	// maxSettle bounds the wait for nodes that respond, but are still busy.
	maxSettle = 10 * time.Second
	// maxStagger bounds the wait for a node before the next one starts. On a busy machine, nodes are seldom quiet.
	maxStagger = 2 * time.Second
	// maxAlone is how long a node of a cluster runs alone if it never becomes idle.
	maxAlone = 30 * time.Second
	// A node that has exited is restarted once its peers are idle, but after minRestartDelay at the earliest and
	// maxRestartDelay at the latest. It may have exited only because they were not up yet.
	minRestartDelay, maxRestartDelay = time.Second, 15 * time.Second
)

// A recovery supervises the nodes of a trial.
type recovery struct {
	*worker
	*trial
	begun, progressed time.Time
	stalled           time.Duration            // at the beginning
	deaths            int                      // that have been handled
	down              map[string]time.Time     // the nodes that await their restart
	responded         map[string]time.Duration // by node, when the last operation that it served was sent
	started           int                      // guests
	settling          bool
	watching          bool
	sampled           time.Time
	samples           int
	busy              uint32 // one bit for each sample, the latest in the lowest
}

// recover starts the nodes and waits for them. If they serve, it reads and writes their data.
func (r *recovery) recover(ctx context.Context) {
	if !r.start(ctx) || !r.await(ctx) {
		return
	}
	switch {
	case r.careful && !r.prompt:
		r.settle(ctx, time.Second, 3*time.Second)
	case !r.complete:
		r.settle(ctx, 0, time.Second)
	case r.data == nil || !r.data.hasData: // a node may respond before its recovery is complete
		r.restless = !r.settle(ctx, 0, min(r.patience, maxSettle))
	}
	var reread func()
	if r.data != nil && r.supervise(ctx) {
		reread = r.probe(ctx)
	}
	if r.written && (r.careful || len(r.members) > 1) { // a replica may apply the writes later, and fail then
		r.settle(ctx, 0, time.Second)
	}
	// The exit of a server under a script is reported only seconds later, so the nodes must respond once more.
	up := func() bool { return r.supervise(ctx) && r.complete && r.await(ctx) }
	if up() && r.watch > 0 && r.watchNodes(ctx) && up() && reread != nil {
		if reread(); r.supervise(ctx) && r.restartAgain(ctx) && up() {
			reread()
		}
	}
	r.supervise(ctx)
}

// start starts the nodes, and reports whether the trial goes on. If a node would wait for peers that are starting too,
// each begins only when the previous ones are quiet.
func (r *recovery) start(ctx context.Context) bool {
	for i, g := range r.guests {
		if i > 0 && r.whole && r.setup.Traits.PeerWait > 0 {
			if r.settle(ctx, 0, min(r.setup.Traits.PeerWait, maxStagger)); !r.supervise(ctx) {
				return false
			}
		}
		var record *disktrace.Trace
		if g.image.Dir == r.image.Dir {
			record = r.trial.recovery
		}
		if r.err = r.sandbox.Start(ctx, g.launch, g.starts, g.image.Dir, record); r.err != nil {
			return false
		}
		r.started++
	}
	return true
}

// await waits until the nodes are up, and reports whether they are. A node without its peers may never be.
func (r *recovery) await(ctx context.Context) bool {
	r.progressed = time.Now()
	for why, node := r.poll(ctx); why != ""; why, node = r.poll(ctx) {
		elapsed := time.Since(r.begun)
		waits := !r.complete && len(r.down) == 0 && (r.idle() && elapsed >= r.minAlone || elapsed > maxAlone)
		if !r.pause(ctx) || waits && len(r.down) == 0 || r.complete && r.timedOut(why, node) {
			return false
		}
	}
	return true
}

// poll is like missing, but stops waiting for a node without its peers once it is idle. Such a node may accept a
// request and never respond.
func (r *recovery) poll(ctx context.Context) (why, node string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer r.keepSampling(func() {
		if !r.complete {
			cancel()
		}
	})()
	return r.missing(ctx)
}

// keepSampling samples the activity of the nodes while a request is pending, until the caller calls stop. It calls
// idle whenever they are idle.
func (r *recovery) keepSampling(idle func()) (stop func()) {
	if !r.needsSamples() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for process.Sleep(ctx, sampleInterval) == nil {
			if r.sample(); r.idle() {
				idle()
			}
		}
	})
	return func() {
		cancel()
		sampling.Wait()
	}
}

// missing returns why the nodes are not up yet, or "". If that is due to a single node of a cluster, it names it.
func (r *recovery) missing(ctx context.Context) (why, node string) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	var reasons []string
	for _, n := range *r.nodes.Load() {
		if !r.complete && n.ID != r.key.node {
			continue
		}
		o := record.Observation{Error: "its port is closed"}
		if r.sandbox.Accepts(ctx, n.ID) { // a proxy accepts all connections
			o = r.connection.Observe(ctx, n)
		}
		switch {
		case o.Error != "":
			reasons, node = append(reasons, fmt.Sprintf("%s does not respond: %s", n.ID, o.Error)), n.ID
		case r.complete && r.setup.Traits.Leader && o.Leader == "":
			reasons, node = append(reasons, n.ID+" knows no leader"), n.ID
		}
	}
	if len(reasons) != 1 || len(r.members) == 1 {
		node = ""
	}
	return strings.Join(reasons, "; "), node
}

// pause waits for a moment, and reports whether the trial goes on.
func (r *recovery) pause(ctx context.Context) bool {
	interval := pollInterval + min(time.Since(r.progressed)/10, maxPoll)
	if r.whole && len(r.members) > 1 && !r.needsSamples() {
		interval = pollInterval + min(time.Since(r.progressed)/5, maxClusterPoll)
	}
	return process.Sleep(ctx, interval) == nil && r.supervise(ctx)
}

// settle waits until the nodes have done nothing for a moment, and reports whether that has happened in time.
func (r *recovery) settle(ctx context.Context, least, most time.Duration) (quiet bool) {
	const quietSamples = 3
	r.progressed, r.settling = time.Now(), true
	defer func() { r.settling = false }()
	for first := r.samples; r.pause(ctx); {
		quiet, waited := r.samples >= first+quietSamples && r.busy%(1<<quietSamples) == 0, time.Since(r.progressed)
		if (len(r.down) == 0 || r.started < len(r.guests)) && (quiet && waited >= least || waited > most) {
			return quiet
		}
	}
	return false
}

func (r *recovery) idle() bool {
	return r.samples >= idleSamples && bits.OnesCount32(r.busy%(1<<idleSamples)) <= maxBusySamples
}

// timedOut reports whether the nodes have had enough time to serve, and then sets the problem.
func (r *recovery) timedOut(why, node string) bool {
	waited, overdue := time.Since(r.progressed), !r.due.IsZero() && time.Now().After(r.due)
	if !overdue && waited < r.setup.Formation && (r.careful || waited < r.patience || !r.idle()) {
		return false
	}
	r.problem = &problem{outage: why, node: node, busy: !r.idle(), impatient: waited < r.setup.Formation,
		excuse: record.BlameStall(r.setup.Stalled()-r.stalled, time.Since(r.begun))}
	return true
}

// needsSamples reports whether the next step depends on the activity of the nodes. A sample reads the state of each of
// their threads, which would cost a waiting cluster more than all that it does itself.
func (r *recovery) needsSamples() bool {
	return !r.complete || r.settling || len(r.down) > 0 || !r.watching && time.Since(r.progressed) >= r.patience
}

// sample records whether the nodes are busy, unless it has just done so.
func (r *recovery) sample() {
	if !r.needsSamples() {
		r.samples = 0
	} else if time.Since(r.sampled) >= sampleInterval {
		if r.sampled, r.samples, r.busy = time.Now(), r.samples+1, r.busy<<1; r.sandbox.Busy() {
			r.busy++
		}
	}
}

// supervise samples the activity of the nodes, and restarts those that have exited, as a run would. It reports whether
// the trial goes on.
func (r *recovery) supervise(ctx context.Context) bool {
	r.sample()
	deaths := r.sandbox.Deaths()
	for ; r.deaths < len(deaths) && r.problem == nil; r.deaths++ {
		r.handle(deaths[r.deaths])
	}
	for node, since := range r.down {
		waited := time.Since(since)
		if r.problem == nil && r.err == nil && r.started == len(r.guests) &&
			(len(r.guests) == 1 || waited > minRestartDelay && r.idle() || waited > maxRestartDelay) {
			delete(r.down, node)
			r.samples, r.progressed, r.err = 0, time.Now(), r.sandbox.Restart(ctx, node)
		}
	}
	return r.problem == nil && r.err == nil && ctx.Err() == nil
}

// handle applies the rules of a run to an exit.
func (r *recovery) handle(d cluster.Death) {
	incident := r.setup.Exits.Incident(d, func(at time.Time) time.Duration { return at.Sub(r.setup.Clock) })
	incidents := []record.Incident{incident}
	if d.Again == "" { // a supervisor retries without waiting for the node's peers, so only its crashes count
		incident.Exit.Responded = r.responded[d.Node]
		r.exits = append(r.exits, incident)
		incidents = r.exits
	}
	reaction := imagetrial.React(r.setup.Exits, incidents)
	if reaction.EndsRun || reaction.Reason.Verdict == record.Violation {
		r.problem = &problem{reasons: []record.Reason{reaction.Reason}, incidents: incidents}
	} else if reaction.Restart {
		r.down[d.Node] = time.Now()
	}
}

// searchLogs looks for crashes that a node has survived, and for reports of corrupt state.
func (r *recovery) searchLogs() {
	rules := r.setup.Exits
	var logged []record.Incident
	logged, r.err = exits.OpenLogs(r.dir, rules.Patterns).Rest(time.Since(r.setup.Clock))
	if found := (imagetrial.Record{Members: r.members, Incidents: logged}).Reasons(rules); len(found) > 0 {
		r.problem = &problem{reasons: found, incidents: logged}
	}
}
