package maintenance

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis"
)

const (
	// maxBackgroundWork bounds the wait for the work that an operation has left running, and diskPoll is how often coup
	// looks for its file operations.
	maxBackgroundWork, diskPoll = 2 * time.Second, 3 * time.Millisecond
	// effectPoll is how often coup looks for the effect of a call.
	effectPoll = 50 * time.Millisecond
	// maxProbes is the number of faults that look for an effect before the operation counts as having none.
	maxProbes = 2
	// proofLifetime is how long faults rely on the proof of an effect, unless the operation is throttled: the system would
	// then accept the confirmation instead of the fault's own call.
	proofLifetime = 3 * time.Second
	// lostEffectPause is the time between two looks for an effect that has vanished.
	lostEffectPause = 10 * time.Second
)

// refusal matches a log line that may only report that a request was not carried out.
var refusal = regexp.MustCompile(`(?i)\b(err|error|fatal|fail(ed|ure)|denied|refused|rejected|unknown|invalid|` +
	`unauthorized|forbidden|unsupported|disabled|(ignor|skipp)(ed|ing)|off|cannot|not|nothing)\b|` +
	`("|status|code|/\S*)[ :=]+[45]0\d\b`)

// logWrite matches an append to a text log, which a refused request causes too.
var logWrite = regexp.MustCompile(`^write (.*[^#]\.(log|err|out)|(.*/)?(LOG|logfile|logs/.*))$`)

// Prepare is like Begin, but first proves that the operation has an effect, unless a recent fault has done so. A
// successful call is no proof: many tools exit with 0 after the server has refused their request.
func (m *Operation) Prepare(ctx context.Context, s *nemesis.Scene) *Caller {
	r := m.Begin(ctx, s)
	switch o := r.known(); {
	case o.proof.found && o.effect != "" && !o.throttled && time.Since(o.probed) > proofLifetime:
		r.confirmEffect(ctx, false)
	case o.effect == "" && (o.probes < maxProbes || o.proof.found && time.Since(o.probed) > lostEffectPause):
		r.proveEffect(ctx)
	default:
		return r
	}
	r.RequireAnother()
	nemesis.Pause(ctx, CallInterval)
	if leader, err := nemesis.CurrentLeader(ctx, s.View); err == nil && cluster.TraitsOf(s.Cluster).Leader {
		s.Leader = leader // the operation may have moved it
	}
	return r
}

// An effectProof describes how an effect was seen, so that one call can confirm it.
type effectProof struct {
	found bool
	idle  bool // the clients were stopped
	// files means that the activity consists of file operations. A log line is then no substitute for them.
	files    bool
	activity []string // empty for a new leader
}

// proveEffect looks for an effect of the operation, and records the result unless all calls were refused.
func (r *Caller) proveEffect(ctx context.Context) {
	r.RequireAnother()
	effect := r.probe(ctx, false)
	if effect == "" && r.accepted() && r.SeesDisks() { // it may use the same files as the load
		effect = r.probe(ctx, true)
	}
	if effect != "" || r.accepted() && ctx.Err() == nil {
		r.learn(func(o *operationState) { o.effect, o.probes, o.probed = effect, o.probes+1, time.Now() })
	}
}

// confirmEffect checks that a call still has the proven effect, and otherwise requires a new proof. A refused call
// shows nothing, and neither does one without work. written means that a write has followed the previous call.
func (r *Caller) confirmEffect(ctx context.Context, written bool) {
	o := r.known()
	if !o.proof.found || o.effect == "" {
		return
	}
	p := effectProbe{Caller: r, filesOnly: o.proof.idle, routine: map[string]bool{},
		effects: append([]string{}, o.proof.activity...)}
	for _, node := range r.choose(ctx, 1) {
		switch moved, err := p.round(ctx, node); {
		case err != nil:
		case moved || len(p.effects) > 0:
			r.learn(func(o *operationState) { o.probed = time.Now() })
		case written || r.awaitWrite(ctx):
			r.proveEffect(ctx)
		}
	}
}

// probe returns an effect of the operation, or "". That is a new leader, or activity that follows two calls and is
// absent from the control period before each. With idle, the clients are stopped, and only file operations count.
func (r *Caller) probe(ctx context.Context, idle bool) string {
	p := effectProbe{Caller: r, filesOnly: idle, routine: map[string]bool{}, control: CallInterval}
	for try, successes := 0, 0; successes < 2 && try < maintenanceTries; try++ {
		nodes := r.choose(ctx, 1)
		if len(nodes) == 0 {
			return ""
		}
		switch moved, err := p.round(ctx, nodes[0]); {
		case err != nil && p.took >= r.Timeout/2:
			try = maintenanceTries
		case err != nil:
			r.learn(func(o *operationState) { o.throttled = o.throttled || successes > 0 })
			r.order = append(nemesis.Without(r.order, nodes...), nodes...) // another node may accept it
		case moved:
			r.learn(func(o *operationState) { o.proof = effectProof{found: true} })
			return "the leader changed"
		case len(p.effects) == 0:
			return ""
		default:
			successes++
		}
	}
	// One success is enough if the other calls were refused, which shows that refusals reach coup.
	if p.effects = slices.DeleteFunc(p.effects, func(e string) bool { return p.routine[e] }); len(p.effects) == 0 {
		return ""
	}
	if p.lag > 0 {
		r.learn(func(o *operationState) { o.lag, o.lagKnown = p.lag, true })
	}
	proof := effectProof{found: true, idle: idle, activity: p.effects}
	isLogLine := func(name string) bool { return crashpoint.OpOf(name) == crashpoint.Log }
	if files := slices.DeleteFunc(slices.Clone(p.effects), isLogLine); len(files) > 0 {
		proof.files, proof.activity = true, files
	}
	r.learn(func(o *operationState) { o.proof = proof })
	return slices.Min(p.effects)
}

// An effectProbe compares the activity of a node with and without a call.
type effectProbe struct {
	*Caller
	filesOnly bool
	control   time.Duration   // the length of the next control period
	routine   map[string]bool // the activity in the control periods
	effects   []string        // the other activity that has followed each successful call
	took, lag time.Duration   // of the last call, and from its end to its effect
}

// round observes a control period and one call. moved means that the leader changed.
func (p *effectProbe) round(ctx context.Context, node string) (moved bool, err error) {
	wait := maxBackgroundWork
	if p.filesOnly {
		nemesis.Pause(ctx, CallInterval)
		defer p.stopClients(ctx)()
		p.AwaitQuietDisk(ctx, node, LongestQuiet)
		wait = effectPoll
	}
	activity := p.watchActivity(ctx, node, !p.filesOnly && !p.known().proof.files)
	nemesis.Pause(ctx, p.control)
	for _, name := range activity() {
		p.routine[name] = true
	}
	if !p.filesOnly && p.known().routine == nil {
		p.learn(func(o *operationState) { o.routine = maps.Clone(p.routine) })
	}
	leader, begun := p.leader(ctx), time.Now()
	err = p.callUndisturbed(node)
	if p.took = time.Since(begun); err != nil {
		return false, err
	}
	var seen []string
	for p.lag = 0; ; p.lag += effectPoll {
		if now := p.leader(ctx); leader != "" && now != "" && now != leader {
			return true, nil
		}
		seen = slices.DeleteFunc(activity(), func(name string) bool {
			return p.routine[name] || p.effects != nil && !slices.Contains(p.effects, name)
		})
		if len(seen) > 0 || time.Since(begun) >= p.took+wait || !nemesis.Pause(ctx, effectPoll) {
			break
		}
	}
	// A late effect may be periodic activity, which a longer control period would show too.
	p.effects, p.control = seen, min(max(CallInterval, 2*p.took+8*p.lag), maxBackgroundWork)
	return false, nil
}

// leader returns the leader that the nodes report, or "".
func (r *Caller) leader(ctx context.Context) string {
	if cluster.TraitsOf(r.scene.Cluster).Leader {
		if all := r.scene.View.Leaders(ctx); len(all) > 0 {
			return all[len(all)-1]
		}
	}
	return ""
}

// SeesDisks reports whether coup sees the file operations of the nodes.
func (r *Caller) SeesDisks() bool {
	disks, can := r.scene.Cluster.(crashpoint.Cluster)
	return can && disks.CrashPointsPossible(crashpoint.Write) == nil
}

// watchActivity returns a function that lists the kinds of file operations, and with logs also of log lines, that a
// node has produced since the previous call.
func (r *Caller) watchActivity(ctx context.Context, node string, logs bool) func() []string {
	var counts map[string]int
	files := r.SeesDisks()
	activity := func() (names []string) {
		if files {
			report, err := r.scene.Cluster.(crashpoint.Cluster).CrashPoints(ctx, node, crashpoint.Request{Activity: true})
			for name, n := range report.Activity {
				if n > counts[name] && !logWrite.MatchString(name) {
					names = append(names, name)
				}
			}
			counts, files = report.Activity, err == nil
		}
		if logs && r.state.NewLogLines != nil {
			for _, line := range r.state.NewLogLines(ctx, node) {
				if name := crashpoint.LogPoint(line); name != "" && !refusal.MatchString(line) {
					names = append(names, name)
				}
			}
		}
		return names
	}
	activity()
	return activity
}

// AwaitBackgroundWork waits until the work begins that a call has left behind, or for maxBackgroundWork.
func (r *Caller) AwaitBackgroundWork(ctx context.Context, node string) {
	activity, routine, begun := r.watchActivity(ctx, node, false), r.known().routine, time.Now()
	for time.Since(begun) < maxBackgroundWork && nemesis.Pause(ctx, diskPoll) {
		if slices.ContainsFunc(activity(), func(name string) bool { return r.idle || !routine[name] }) {
			r.learn(func(o *operationState) { o.lag = time.Since(begun) })
			break
		}
	}
	r.learn(func(o *operationState) { o.lagKnown = true })
}

// The range of times for which a disk must be quiet before the background work of an operation counts as done. They
// exceed the usual pause between two batches, and fall short of the usual period of a sync.
const ShortestQuiet, LongestQuiet = 15 * time.Millisecond, 35 * time.Millisecond

// BackgroundWork reports whether the operation is known to begin its work well after a call has returned, and whether
// coup has waited to see that.
func (r *Caller) BackgroundWork() (late, known bool) {
	o := r.known()
	return o.lag > 2*effectPoll, o.lagKnown
}

// AwaitQuietDisk waits until a node has made no file operation for a time, or for maxBackgroundWork. It needs
// SeesDisks. It counts polls instead of measuring the time, because a stall of the whole machine does not show that the
// node is done.
func (r *Caller) AwaitQuietDisk(ctx context.Context, node string, quiet time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, maxBackgroundWork)
	defer cancel()
	for last, waited := -1, time.Duration(0); ; waited += diskPoll {
		report, err := r.scene.Cluster.(crashpoint.Cluster).CrashPoints(ctx, node, crashpoint.Request{Peek: true})
		count := 0
		for point, n := range report.Seen {
			if crashpoint.OpOf(point) != crashpoint.Log {
				count += n
			}
		}
		if count != last {
			last, waited = count, 0
		}
		if err != nil || waited >= quiet || !nemesis.Pause(ctx, diskPoll) {
			return
		}
	}
}
