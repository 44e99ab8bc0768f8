package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/startup"
	"coup/cluster"
	"coup/cluster/buildlog"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// startNodes starts real or simulated nodes, and returns the loop that will test them. If they are unusable, it records
// why and returns nil.
func (r *running) startNodes(ctx, killCtx context.Context) *loop {
	if r.Simulate != nil {
		return r.startSimulation(ctx, killCtx)
	}
	if r.nodes = r.startCluster(ctx); r.nodes == nil {
		return nil
	}
	return r.newRealtimeLoop(ctx, killCtx, r.nodes)
}

// startCluster starts the cluster and connects to it. If the cluster is unusable, it records why and returns nil.
func (r *running) startCluster(ctx context.Context) systems.Connection {
	step := "start " + format.Of(r.Options.Nodes, "node")
	begun := time.Now()
	stalls := detectStalls(begun)
	defer stalls.Close()
	r.Observer.Step(Step{Name: step, State: StepBegan})
	settings := r.Options.Settings()
	start := settings.Cluster
	start.Run, start.Software, start.Dir = ResourceName(r.Options.Name, begun), r.System, r.dir
	start.Failpoints = r.System.Traits().Failpoints &&
		slices.ContainsFunc(r.Faults, func(f nemesis.Fault) bool { return f.Failpoints })
	start.Progress = func(text string) { r.Observer.Step(Step{Name: step, Detail: text, State: StepUnderWay}) }
	r.saveBuildLog()
	c, err := r.Start(r.images.context(ctx), start)
	r.cluster, r.exits, r.logs = c, &exitFeed{cluster: c}, newLogWatch(c, r.dir, r.exitRules().Patterns)
	if err != nil {
		r.Observer.Step(Step{Name: step, Detail: "failed", State: StepFailed, Took: time.Since(begun)})
		if ctx.Err() != nil {
			r.info.Findings = append(r.info.Findings, interruption("while the cluster was starting"))
			return nil
		}
		stalled := record.BlameStall(stalls.Stalled(), time.Since(stalls.begun)) != ""
		if hopeless, is := errors.AsType[*startup.HopelessError](err); is && !stalled {
			r.info.SetupError = &hopeless.Facts
			return nil
		}
		if start, is := errors.AsType[*cluster.StartError](err); is && !stalled {
			r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Harness, Checker: NameProcesses,
				Text:    fmt.Sprintf("%s does not start: %v.", start.Node, start.Err),
				Details: rundir.LastLogLines(r.dir, start.Node)})
			return nil
		}
		r.failed(stalls, "The cluster could not be started: %v.", err)
		return nil
	}
	r.Observer.Step(Step{Name: step, State: StepDone, Took: time.Since(begun)})
	if disks, ok := c.(cluster.Disks); ok {
		r.info.Fsync = disks.Fsync()
	}
	r.noteDiskLimits(ctx)
	if !r.fit() || !r.watchCrashPoints(ctx) {
		return nil
	}
	r.connection = &renewable{connect: func() (systems.Connection, error) { return r.System.Connect(settings, c.Nodes) }}
	if !r.reconnect() {
		return nil
	}
	return r.connection
}

// saveBuildLog stores the output of the system's build beside the nodes' logs.
func (r *running) saveBuildLog() {
	built, ok := r.System.(interface{ BuildLog() []byte })
	if !ok {
		return
	}
	if text := built.BuildLog(); len(text) > 0 {
		if err := os.WriteFile(filepath.Join(r.dir, buildlog.Name), text, 0o644); err != nil {
			r.problem("%s could not be saved: %v.", buildlog.Name, err)
		}
	}
}

// reconnect gives the run a new connection to the nodes. If it cannot, it records why and returns false.
func (r *running) reconnect() bool {
	err := r.connection.renew()
	if err != nil {
		r.problem("The nodes cannot be reached: %v.", err)
	}
	return err == nil
}

// newRealtimeLoop creates the loop for real nodes. The caller must end it with closeLoop.
func (r *running) newRealtimeLoop(ctx, killCtx context.Context, nodes systems.Connection) *loop {
	world := newRealtime(killCtx, r.cluster, r.Options.OpTimeout, r.clients(nodes), nodes.Observe)
	r.stopLater(world.Close)
	if r.Options.Environment == simulatedEnvironment { // virtual time cannot stall, and sampling it is expensive
		world.stalls.Close()
		world.stalls = nil
	}
	r.clock, r.info.Clock = world.start, world.start.UTC()
	if r.earlier != nil {
		r.earlier.Begin(r.info.Clock)
	}
	r.logs.restart()
	o, traits := r.Options, r.System.Traits()
	o.Isolation, o.Consistency = isolation(o, r.System), consistency(o, r.System)
	faults := r.playableFaults(o)
	if r.previous != nil && o.FindsRate {
		o.Rate, o.FindsRate = r.previous.options.Rate, false
	}
	flood := newFlooder(world.Clients, nodes, o, r.maxValueSize())
	l := newLoop(world, o, subject{names(r.cluster), &traits, r.capabilities(), systems.Strategies(r.System), r.Team,
		flood != nil && traits.Leader}, faults, r, r.Observer)
	if r.earlier == nil && traits.Endpoints() == nil { // a soak and a watch of endpoints outlive an outage
		l.hang.proven = func() bool { return r.provesOutage(killCtx, l, world) }
	}
	r.loop, l.exits.feed, l.logs, l.exits.rules, l.earlier = l, r.exits, r.logs, r.info.Check.Processes, r.earlier
	l.announce, l.duration = r.announce, func() time.Duration { return r.liveDuration(l) }
	l.maintenance = r.maintenanceState()
	l.formed = func() bool {
		l.reserved = r.reservedTime(l)
		return r.tryMembership(l)
	}
	l.warmedUp = func() {
		r.findStrayData()
		r.prepareSpares()
	}
	world.control = &workloadControl{loop: l, clients: world.Clients, flooder: flood}
	l.successes.earlier, l.usesDisks = r.info.Check.Servers, r.usesDisks
	// A lease may end with its connection.
	if c, ok := nodes.(*renewable); ok && !model.PropertiesOf(o.Model()).Leases {
		l.probe.reconnectClients = c.reconnectClients
	}
	l.track(newMismatchProbe(o, l.capabilities))
	if r.previous != nil {
		l.recallPrimary(r.previous)
		l.probe.Inherit(r.previous.probe.Probe)
		schedule.Continue(l.injector.schedule, r.previous.injector.planned)
		l.injector.claims.membership = r.previous.injector.claims.membership
		r.previous = nil // the runs must not keep each other alive
	}
	sampling, stopSampling := context.WithCancel(killCtx)
	r.stopLater(stopSampling)
	go l.starvation.run(sampling, r.cluster, world.Now)
	starting, stop := r.watchStart(ctx, world, l)
	r.stopLater(stop)
	r.stopLater(r.watchClient(world, l))
	if r.crash.coverage != nil && r.earlier == nil { // the runs of a Session share one first start
		l.crashFirstStart = func() bool { return r.crashFirstStarts(starting, world, l) }
	}
	ignoreInterrupts := context.AfterFunc(ctx, func() { world.Wake(l.interrupt) })
	r.stopLater(func() { ignoreInterrupts() })
	r.stopLater(l.live.watch(r.Run, o.Environment == simulatedEnvironment))
	return l
}

// closeLoop copies the findings of a loop that has ended into the run's record, and stops what ran beside it.
func (r *running) closeLoop(l *loop) {
	defer r.stopAll()
	world, real := l.world.(*realtime)
	if !real {
		r.note(l)
		return
	}
	l.handleExits(nil) // exits since the latest round
	r.note(l)
	r.recordLoad(l.options)
	record.Warn(&r.info.Scope, l.relief.warnings()...)
	r.info.SetupError = l.setupError
	r.noteSupervised()
	r.info.Stalls, r.info.Jumps = world.stalls.seen()
	r.info.Starved = l.starvation.seen()
}

// stopLater makes stopAll call stop.
func (r *running) stopLater(stop func()) { r.stops = append(r.stops, stop) }

// stopAll stops what runs beside the loop. It is idempotent.
func (r *running) stopAll() {
	stops := r.stops
	r.stops = nil
	for _, stop := range slices.Backward(stops) {
		stop()
	}
}

// disconnect closes the clients' connection to the nodes. It is idempotent.
func (r *running) disconnect() {
	r.stopAll()
	if r.nodes != nil {
		r.nodes.Close()
		r.nodes = nil
	}
}

// fit reports whether all faults are possible on the cluster.
func (r *running) fit() bool {
	for _, fault := range r.Faults {
		if err := fault.Check(r.cluster); err != nil && !reconfig.RuledOut(fault, r.cluster) {
			r.problem("%s cannot be used on this cluster: %v.", fault.Name, err)
			return false
		}
	}
	return true
}
