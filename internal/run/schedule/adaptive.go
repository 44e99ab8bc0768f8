package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/strategy"
)

// adaptive chooses each fault while the run goes on. It first tests the required faults and the essentials, and then
// plays episodes of the strategies.
type adaptive struct {
	pacer
	rotation     *rotation
	required     []string // faults that must still be tested
	duties       duties
	lastID       int
	tour         tour
	backlog      backlog
	scriptTime   time.Duration // the total of all scripts
	optionalFrom time.Duration // when the first optional episode began, plus the time of later essentials

	finished    bool          // no further episode of a light cluster fits into its time
	dismissedAt time.Duration // when an active fault first saw the dismissal; 0 until then

	turn         *turn // the strategy of the current episode; nil for a required fault
	duty         *duty // what the current episode is for, if it is for an essential
	episodeBegan time.Duration
	moves        []strategy.Move // the rest of the episode
	inEpisode    bool            // its first move has been made
	cued         time.Duration   // when the cue of the next move was met; 0 until then

	oneServer    bool                 // see Baseline
	observations []record.Observation // show whether a required fault hit its intended target
	misses       map[string]int       // attempts in a row that had no proven effect, by fault
	followUps    int                  // those with a proven effect
	unavailable  []string             // follow-ups that a strategy asked for, but that the run does not have

	maintained        map[string]bool // the maintenance operations that have succeeded
	failedMaintenance map[string]int  // faults in which the others did not
}

// Required returns the faults that an adaptive run must test: one that forces a failover, and those that the user
// named.
func Required(faults []nemesis.Fault, named func(nemesis.Fault) bool) (required []string) {
	for _, name := range failoverFaults {
		if slices.ContainsFunc(faults, func(f nemesis.Fault) bool { return f.Name == name && !f.Custom }) {
			required = []string{name}
			break
		}
	}
	if required == nil && len(faults) > 0 {
		required = []string{faults[0].Name}
	}
	for _, f := range faults {
		if named(f) && f.Name != required[0] {
			required = append(required, f.Name)
		}
	}
	return required
}

func newAdaptive(spec Spec, run Run) *adaptive {
	a := &adaptive{pacer: newPacer(spec, run), required: slices.Clone(spec.Required), misses: map[string]int{},
		rotation: newRotation(random.Stream(spec.Seed, "adaptive schedule"), withBuiltIn(run.Strategies, spec), spec),
		tour:     newTour(spec, run), duties: newDuties(spec),
		maintained: map[string]bool{}, failedMaintenance: map[string]int{}}
	if f := a.faults[player.CombinationFault]; player.Combines(f) && !player.Generates(f) {
		a.rotation.drop(f.Name)
	}
	for fault, base := range extensions {
		if _, has := a.faults[base]; !has && len(a.faults) > 1 {
			a.rotation.drop(fault)
		}
	}
	if spec.omitsShutdowns() {
		a.rotation.drop(powerOff)
	}
	if a.leaveEssentials(); run.Team.Additional {
		a.leaveCandidates()
	} else {
		a.advanceCandidates()
		a.backlog = newBacklog(spec, a.rotation)
	}
	if spec.Shuffle {
		a.rotation.shuffle()
	}
	return a
}

// Begin implements Schedule.
func (a *adaptive) Begin(b Baseline) {
	a.pacer.Begin(b)
	a.stressForwarding()
	a.oneServer = b.OneServer
	a.lastID, a.episodeBegan = b.LastID, b.Now
}

// Next implements Schedule.
func (a *adaptive) Next(l *Lane, now time.Duration) (*Step, time.Duration) {
	if l.exhausted() {
		if wake := a.nextMove(now); wake > now {
			return nil, wake
		}
	}
	return a.next(now)
}

// nextMove enqueues the next move if its time has come. Otherwise it returns when to try again.
func (a *adaptive) nextMove(now time.Duration) (wake time.Duration) {
	if len(a.moves) > 0 && (now >= a.end() || now-a.lastOK > followUpGap) {
		a.moves, a.cued = nil, 0
	}
	if len(a.moves) == 0 {
		if a.previous.Combination == nil {
			a.load.endLull()
		}
		if a.moves, a.inEpisode = a.nextEpisode(now), false; len(a.moves) == 0 {
			return now + pollInterval
		}
	}
	move := a.moves[0]
	if a.cued == 0 {
		if a.inEpisode && move.Fault == electNode && !a.recovered(now) { // a node that lags cannot win
			return now + pollInterval
		}
		if a.inEpisode && move.After == strategy.WhenServing && !a.serving(now, a.previous.Targets) {
			return a.postponeFollowUp(now)
		}
		a.cued = now
	}
	if now < a.cued+move.Delay {
		return a.cued + move.Delay
	}
	if a.inEpisode && a.mayHang(move.After) && !a.healthy(now) {
		return a.postponeFollowUp(now)
	}
	a.lastID++
	a.backlog.played(move.Fault)
	if player.IsRandom(a.faults[move.Fault]) && !a.spec.Shuffle { // another one is not worth any overtime
		a.rotation.forbidOverrun(move.Fault)
	}
	entry := nemesis.Planned{ID: a.lastID, Seed: a.spec.Seed, Fault: move.Fault, At: now - a.start, HealAt: now - a.start,
		Prefer: move.Prefer}
	if !move.Hold.Tested {
		entry.Brief, entry.Load = true, string(cmp.Or(move.Load, strategy.Steady))
	}
	if a.inEpisode {
		entry.Follows = a.previous.ID
	}
	a.enqueue(a.tour.aim(entry), move.Hold)
	a.moves, a.inEpisode, a.cued = a.moves[1:], true, 0
	return now
}

// postponeFollowUp returns when to try the next move again, and ends the episode if it has waited for too long.
func (a *adaptive) postponeFollowUp(now time.Duration) (wake time.Duration) {
	if now-a.progress.since > followUpGap {
		a.moves, a.cued = nil, 0
	}
	return now + pollInterval
}

// nextEpisode returns the moves of the next episode, or nil if it is not the time for one.
func (a *adaptive) nextEpisode(now time.Duration) []strategy.Move {
	elapsed := now - a.start
	switch limit := a.spec.MaxLeadership; {
	case now >= a.end() && !a.owes(), a.run.Team.dismissed(),
		a.previous.ID != 0 && (!a.recovered(now) || a.starved(now)):
		return nil
	case limit > 0 && a.status.SelfExits == 0 && elapsed < min(a.spec.WarmUp+limit, a.spec.Duration/2):
		return nil // faults come so often that no later leader may last until it exits by itself
	}
	if a.turn != nil {
		a.turn.spent += (now - a.episodeBegan).Seconds() / a.turn.Share
	}
	if a.duty != nil && a.optionalFrom > 0 {
		a.optionalFrom += now - a.episodeBegan
	}
	a.adoptFailover()
	duty := a.nextDuty(now)
	a.turn, a.duty, a.episodeBegan = nil, nil, now
	// A required fault that keeps missing alternates with the other faults, so that it does not take all the time.
	if len(a.required) > 0 && (a.previous.Fault != a.required[0] || now >= a.end()) {
		return []strategy.Move{a.nextRequired()}
	}
	overdue := ""
	if duty == nil && a.owesScript(now) && !a.backlog.isUrgent(now) {
		overdue = player.CombinationFault
	} else if duty == nil {
		overdue = a.backlog.next(a.rotation, a.end()-now)
	}
	if duty == nil && overdue == "" {
		a.rotation.claimOpening(a.run.Team.Claim)
	}
	var first strategy.Move
	opening := a.rotation.opens()
	if !opening && a.run.Team.Opened != nil {
		a.run.Team.Opened()
	}
	if !opening && a.run.Team.Light > 0 {
		a.rotation.keepRandomEpisodes(a.run.Team.Light)
	}
	if duty != nil {
		a.duties.attempt(duty)
		a.turn, first = a.rotation.take(duty.fault)
		if a.duty, first.Hold.Tested = duty, duty.held; a.turn == nil || a.isOwn(a.turn) {
			return []strategy.Move{first}
		}
	} else if overdue != "" {
		a.turn, first = a.rotation.take(overdue)
	} else if a.turn, first = a.rotation.next(elapsed, a.end()-now); a.turn == nil {
		a.finished = a.rotation.onlyRandom
		return nil
	}
	dice := strategy.Dice{Rand: random.Stream(a.spec.Seed, fmt.Sprint("episode ", len(a.lane.plan))),
		Failover: a.failover, Elapsed: elapsed, Opening: opening}
	moves, err := a.turn.play(dice, first)
	if err != nil {
		a.run.Fail("The strategy %q failed: %v.", a.turn.Name, err)
	}
	// A built-in strategy means the built-in fault, even if a custom one has taken its name.
	missing := func(m strategy.Move) bool {
		f := a.faults[m.Fault]
		return f.Name == "" || f.Custom && !a.isOwn(a.turn) && m.Fault != first.Fault
	}
	if i := slices.IndexFunc(moves, missing); i >= 0 {
		a.unavailable = append(nemesis.Without(a.unavailable, moves[i].Fault), moves[i].Fault)
		return moves[:i]
	}
	return moves
}

// nextRequired returns the move that tests the next required fault.
func (a *adaptive) nextRequired() strategy.Move {
	fault := a.required[0]
	a.required = append(a.required[1:], fault)
	if a.rotation.length(fault) > longEpisode { // a short run has no time to play it again in its turn
		a.turn, _ = a.rotation.take(fault)
	}
	hold := strategy.Hold{AtLeast: time.Duration(a.misses[fault]) * a.failover, Tested: true}
	if a.faults[fault].Class == nemesis.ClassNetwork {
		hold.AtLeast = max(hold.AtLeast, shortestPartition)
	}
	return strategy.Move{Fault: fault, Hold: hold}
}

// isOwn reports whether a strategy comes from the system under test.
func (a *adaptive) isOwn(t *turn) bool {
	return slices.ContainsFunc(a.run.Strategies, func(s strategy.Strategy) bool { return s.Name == t.Name })
}

// owes reports whether the run must go on past its duration.
func (a *adaptive) owes() bool {
	return len(a.required) > 0 || a.spec.RequiresEssentials() && a.duties.open() != nil
}

// nextDuty returns the essential that the next episode should test, if any. One that keeps missing alternates with
// other faults. A run that does not require it starts no episode for it that would outlast the run.
func (a *adaptive) nextDuty(now time.Duration) *duty {
	d := a.duties.open()
	switch {
	case d == nil || d == a.duty && now < a.end():
		return nil
	case !a.spec.RequiresEssentials() && now+a.rotation.length(d.fault) > a.end():
		return nil
	case a.yieldsToOpening(d, now):
		return nil
	}
	return d
}

// yieldsToOpening reports whether an essential must wait, because several moves of the opening fit into its episode.
// It waits for at most a third of the run, and only if it then has twice the time that it usually needs.
func (a *adaptive) yieldsToOpening(d *duty, now time.Duration) bool {
	length := a.rotation.length(d.fault)
	latest := a.start + a.spec.Duration/3
	return length > longEpisode && a.rotation.opens() && now < latest && latest+2*length <= a.end()
}

// starved reports whether clients need more time without a fault, because background faults make so many operations
// fail. That time is at most as long as the last episode was. Other runs do not wait, because a system that refuses
// requests at once during a failover would then be left alone for half of its time.
func (a *adaptive) starved(now time.Duration) bool {
	return a.spec.Background && !a.rotation.opens() && now-a.progress.since < a.progress.since-a.episodeBegan &&
		float64(a.ok) < minSuccessShare*float64(a.all)
}

// Injected implements Schedule. A fault without a proven effect ends its episode.
func (a *adaptive) Injected(l *Lane, e nemesis.Event, waited time.Duration) {
	a.pacer.Injected(l, e, waited)
	if e.Result == nemesis.ResultInstalled {
		if e.Follows != 0 {
			a.followUps++
		}
		if a.plans[e.Fault].Optional {
			a.misses[e.Fault] = 0
		}
		return
	}
	a.duties.missed(e.Fault, e.Reason)
	if a.moves = nil; e.Reason == nemesis.ErrNoLeader.Error() {
		return
	}
	if a.misses[e.Fault]++; a.misses[e.Fault] >= maxMisses || e.End-e.Start >= diskPatience {
		a.rotation.drop(e.Fault)
	}
}

// HealAt implements Schedule.
func (a *adaptive) HealAt(l *Lane, now time.Duration) time.Duration {
	confirmed := l.Active.Install.End
	if a.run.Team.dismissed() {
		a.dismissedAt = cmp.Or(a.dismissedAt, now)
	}
	overdue := now >= a.end()+scriptOvertime || a.dismissedAt > 0 && now >= a.dismissedAt+dismissalGrace
	if a.combining(l) && overdue && !a.hold.Tested &&
		player.IsRandom(a.faults[l.Active.Install.Fault]) {
		return now // a requirement that has begun is still decided; a user's script goes on to its end
	}
	return a.healAt(min(confirmed+a.hold.AtLeast, max(a.end(), confirmed)), now)
}

// Healed implements Schedule. A required fault counts as tested once it has hit its intended target, or every
// node if the leader is unknown.
func (a *adaptive) Healed(l *Lane, install, heal nemesis.Event) {
	a.pacer.Healed(l, install, heal)
	defer a.reserveBacklogTime(heal.End)
	a.dropFailingMaintenance(install, heal)
	if heal.Combination != nil {
		a.scriptTime += heal.End - install.Start
		a.moves = append(a.repeatedMaintenance(heal), a.moves...)
	}
	if len(a.duties) > 0 && install.Result == nemesis.ResultInstalled && !install.Custom() {
		a.settleDuties(install, heal)
	}
	if !a.hold.Tested || !slices.Contains(a.required, install.Fault) {
		return
	}
	joint := !a.plans[install.Fault].Joint || heal.Joint != nil && heal.Joint.Killed+heal.Joint.Cut > 0
	// If a stall made a step fail, a repetition makes up for it. Otherwise none does, so there are only a few.
	incomplete := heal.StepError() != "" && !a.spec.Background && a.misses[install.Fault] < maxMisses
	switch a.tour.visit(install); {
	case !joint || incomplete || heal.Untested != "" || judge.Missed(install, a.observations):
		a.misses[install.Fault]++
	case !a.tour.unfinished(install.Fault):
		a.required = nemesis.Without(a.required, install.Fault)
	}
}

// settleDuties records whether a proven injection has tested its essential. A doubtful one is repeated, but the last
// attempt counts, and the verdict judges it.
func (a *adaptive) settleDuties(install, heal nemesis.Event) {
	repeatable := a.duty != nil && a.duty.fault == install.Fault && a.duty.tries < maxEssentialTries
	guessed := a.oneServer && !a.run.Traits.Leader && len(install.Leaders) == 0 &&
		catalogue.RoleOf(install).Is == nemesis.RoleLeader
	switch {
	case judge.Missed(install, a.observations):
		a.duties.missed(install.Fault, "it hit a node that was not the leader")
	case heal.Untested != "":
		a.duties.missed(install.Fault, "it "+heal.Untested)
	case heal.StepError() != "" && !a.spec.Background && (repeatable || a.duty == nil):
		a.duties.missed(install.Fault, "one of its steps failed: "+heal.StepError())
	case guessed && repeatable && a.spec.RequiresEssentials():
		a.duties.missed(install.Fault, "the leader was unknown")
	default:
		a.duties.tested(install.Fault, a.hold.Tested)
	}
}

// Polled implements Schedule.
func (a *adaptive) Polled(s Status) {
	a.pacer.Polled(s)
	if len(a.required) > 0 || slices.ContainsFunc(a.duties, func(d *duty) bool { return d.held }) {
		a.observations = append(a.observations, s.Changes...)
	}
}

// Over implements Schedule. The workload outlasts its duration for an active fault, and for the required ones.
func (a *adaptive) Over(now time.Duration, expired bool) bool {
	expired = expired || (a.finished || a.run.Team.dismissed()) && len(a.moves) == 0 && a.lane.exhausted()
	return expired && a.lane.Idle() && (!a.owes() || now >= a.end()+a.overtime())
}

// overtime returns how long the run may go on for its required faults. It makes up for the time in which the machine
// was stalled, up to twice its length.
func (a *adaptive) overtime() time.Duration {
	if a.run.Stalled == nil {
		return a.spec.Overtime
	}
	return a.spec.Overtime + min(a.run.Stalled(), 2*a.spec.Overtime)
}
