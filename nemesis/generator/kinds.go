package generator

import (
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis/script"
)

// A kind is a kind of fault. It adds the steps that begin and end one, and announces its events.
type kind struct {
	form      script.Form // that the palette must have
	weight    float64
	repeats   bool // an episode may have several
	ofClients bool // it changes only what the clients do
	add       func(e *episode, at time.Duration, node string)
}

var kinds = []kind{
	{form: script.Isolate, weight: 16, repeats: true, add: (*episode).partition},
	{form: script.Crash, weight: 14, repeats: true, add: (*episode).crash},
	{form: script.Pause, weight: 4, repeats: true, add: (*episode).pause},
	{form: script.AwaitLeader, weight: 10, repeats: true, add: (*episode).depose},
	{form: script.Elect, weight: 8, repeats: true, add: (*episode).elect},
	{form: script.Transfer, weight: 6, repeats: true, add: (*episode).transfer},
	{form: script.CrashAt, weight: 5, repeats: true, add: (*episode).crashPoint},
	{form: script.StallAt, weight: 4, repeats: true, add: (*episode).stall},
	{form: script.SlowSyncs, weight: 5, add: (*episode).slowDisk},
	{form: script.Remove, weight: 14, add: (*episode).changeMembers},
	{form: script.Hold, weight: 9, add: (*episode).hold},
	{form: script.LoseResponses, weight: 2, add: (*episode).loseResponses},
	{form: script.Maintain, weight: 10, add: (*episode).maintain},
	{form: script.WriteLarge, weight: 6, ofClients: true, add: (*episode).writeLarge},
	{form: script.StopClients, weight: 2, ofClients: true, add: (*episode).idle},
}

// backlogTime bounds the wait for the writes that a node is to miss.
const backlogTime = 4 * time.Second

func (e *episode) partition(at time.Duration, node string) {
	step := script.Step{Form: script.Isolate, Nodes: script.Selector{node}}
	switch roll := e.IntN(100); {
	case e.Spares > 0 && at == 0: // the victim must not hear of the changes
	case roll < 10 && e.Has(script.Drop):
		step = script.Step{Form: script.Drop, Nodes: step.Nodes, Others: script.Selector{script.Others}}
	case roll < 20 && e.Has(script.Cut):
		step = script.Step{Form: script.Cut, Nodes: step.Nodes, Others: script.Selector{script.Any}}
	}
	e.add(at, step)
	end := e.stayAway(at, node)
	if e.mayKill(node) && e.chance(25) { // it recovers without its peers
		e.on(end, script.Crash, node)
		e.on(end, script.Start, node)
		end += e.time(50*time.Millisecond, reactionTime)
	}
	e.bringBack(end, script.Heal, node, step.Form == script.Isolate)
}

func (e *episode) crash(at time.Duration, node string) {
	if !e.KillsAny {
		node = victim
	}
	if e.KillsAny && !e.sparing && e.chance(12) { // a power loss
		e.on(at, script.Crash, script.All)
		e.arm(at, node)
		e.on(at, script.Start, script.All)
		e.announce(at, node)
		return
	}
	e.on(at, script.Crash, node)
	if e.chance(50) {
		at = e.stayAway(at, node)
	}
	e.bringBack(at, script.Start, node, true)
}

func (e *episode) mayKill(node string) bool {
	return e.Has(script.Crash) && (e.KillsAny || node == victim) && e.uses(script.Crash)
}

// uses reports whether the episode has kept a kind of fault.
func (e *episode) uses(form script.Form) bool {
	for _, k := range e.kinds {
		if k.form == form {
			return true
		}
	}
	return false
}

func (e *episode) pause(at time.Duration, node string) {
	e.on(at, script.Pause, node)
	e.bringBack(e.stayAway(at, node), script.Resume, node, true)
}

// stayAway returns when an absence ends. The victim often misses so many writes that it needs a snapshot.
func (e *episode) stayAway(from time.Duration, node string) (end time.Duration) {
	if node != victim && e.sparing {
		return from + e.failovers(0.02, 0.5)
	}
	if node != victim || e.has(script.AwaitWrites) || e.chance(30) {
		return from + e.failovers(0.1, 3)
	}
	writes := e.number(1, 200)
	if e.chance(65) {
		writes = e.number(200, 1500)
	}
	end = from + e.failovers(0.05, 1)
	at := e.between(from, end)
	e.setLoad(at, "burst")
	e.add(at, script.Step{Form: script.AwaitWrites, Count: writes, Within: backlogTime})
	e.setLoad(at, e.load)
	return end
}

func (e *episode) between(from, to time.Duration) time.Duration {
	return from + time.Duration(e.Int64N((to-from).Milliseconds()+1))*time.Millisecond
}

// bringBack ends an absence with a step. If the absence is total, it may instead last through the first test, since a
// returning node cures many hangs.
func (e *episode) bringBack(at time.Duration, form script.Form, node string, total bool) {
	unneeded := node == victim && e.lasting == "" && e.members.Tolerates(victim) && e.slowed == ""
	if total && unneeded && e.Has(script.RequireCatchUp) && (e.chance(20) || e.Spares > 0 && e.chance(80)) {
		e.lasting = form
		return
	}
	if form == script.Resume { // its proof needs a node that runs
		e.on(at, form, node)
		e.arm(at, node)
	} else {
		e.arm(at, node)
		e.on(at, form, node)
	}
	e.announce(at, node)
	if e.chance(30) { // it has only just caught up
		at += e.time(time.Millisecond, 100*time.Millisecond)
		e.add(at, script.Step{Form: script.AwaitCatchUp, Nodes: script.Selector{node}, Within: 2 * e.Failover})
		e.announce(at, node)
	}
}

// arm may stop a node at a rare file operation of the event that follows.
func (e *episode) arm(at time.Duration, node string) {
	switch roll := e.IntN(100); {
	case roll < 45 && e.uses(script.CrashAt) && (e.KillsAny || node == victim):
		e.crashes(at, node, e.crashStep())
	case roll >= 70 && e.uses(script.StallAt):
		e.stall(at, node)
	}
}

// crashes adds a crash point, and often more for the recovery. A situation takes seconds to bring about, and a further
// hit in it only a restart.
func (e *episode) crashes(at time.Duration, node string, first script.Step) {
	first.Form = script.CrashAt
	first.Nodes = script.Selector{node}
	e.add(at, first)
	for more := 0; more < 3 && e.chance(50); more++ {
		e.add(at, e.crashStep())
	}
}

func (e *episode) crashStep() script.Step {
	step := script.Step{Form: script.CrashAgain, Point: script.AnyCall, Skip: e.number(3, 30) - 3}
	if e.chance(45) {
		step.Point = script.RareCall
		step.Skip += 20
	}
	if e.FailsCalls && e.chance(15) {
		step.Mode = crashpoint.Fail
	}
	return step
}

func (e *episode) crashPoint(at time.Duration, node string) {
	if !e.KillsAny {
		node = victim
	}
	step := e.crashStep()
	if at == 0 || e.chance(50) { // most calls of a serving node are appends to its log
		step.Point = script.RareCall
		step.Skip = e.number(100, 3000)
	}
	e.crashes(at, node, step)
}

// stall makes a rare state last, so that other faults can meet it.
func (e *episode) stall(at time.Duration, node string) {
	length := e.failovers(0.3, 3)
	step := script.Step{Form: script.StallAt, Nodes: script.Selector{node}, Point: script.RareCall,
		Skip: e.number(1, 8) - 1, Time: length}
	if e.chance(25) {
		step.Point = script.AnyCall
	}
	e.add(at, step)
	e.announce(e.between(at, at+length/2), node)
}

// slowDisk stretches everything that a node does with its files, and lets it fall behind without being absent.
func (e *episode) slowDisk(at time.Duration, node string) {
	e.slowed = node
	e.add(at, script.Step{Form: script.SlowSyncs, Nodes: script.Selector{node}, Offset: e.failovers(0.02, 0.4)})
	end := at + e.failovers(0.5, 3)
	e.announce(e.between(at, end), node)
	e.on(end, script.Repair, node)
}

// depose cuts the leader off until it has a successor.
func (e *episode) depose(at time.Duration, _ string) {
	former := e.choose(at, script.Leader)
	if e.Nodes >= 5 && e.chance(35) {
		e.on(at, script.Partition, former, script.Minority)
	} else {
		e.on(at, script.Isolate, former)
	}
	if e.Has(script.Flood) && e.chance(10) {
		e.on(at, script.Flood, former)
	}
	focuses := e.chance(35)
	if focuses {
		e.setLoad(at, "focus")
	}
	at += e.failovers(0.05, 0.8)
	successor := e.newName(script.Leader)
	e.add(at, script.Step{Form: script.AwaitLeader, Nodes: script.Selector{former}, Within: 3 * e.Failover,
		Name: successor})
	e.announce(at, successor)
	if focuses {
		e.burst(at)
	}
	e.bringBack(at+e.failovers(0.01, 1), script.Heal, former, false)
}

// elect makes a node the leader. Some damage stays hidden in a follower.
func (e *episode) elect(at time.Duration, node string) {
	if e.chance(70) { // a node that lags cannot win
		e.add(at, script.Step{Form: script.AwaitCatchUp, Nodes: script.Selector{node}, Within: 2 * e.Failover})
	}
	if e.chance(40) {
		e.arm(at, node)
	}
	e.on(at, script.Elect, node)
	e.announce(at, node)
	at += e.failovers(0.01, 1)
	e.on(at, script.Heal, node)
	e.announce(at, node)
}

// transfer moves the leadership to a node, and often on to others. Only transfers let a victim miss several elections
// in a cluster of three.
func (e *episode) transfer(at time.Duration, node string) {
	for more := true; more; more = e.chance(65) && e.names < mostNames {
		e.on(at, script.Transfer, node)
		e.announce(at, node)
		at += e.failovers(0.1, 0.6)
		node = e.otherFollower(at)
	}
}

// otherFollower names a follower other than the victim.
func (e *episode) otherFollower(at time.Duration) string {
	name := e.newName(script.Follower)
	e.add(at, script.Step{Form: script.Choose, Nodes: script.Selector{script.Follower}, Except: script.Selector{victim},
		Name: name})
	return name
}

func (e *episode) hold(at time.Duration, node string) {
	e.traps = true
	if e.Has(script.HoldTransfer) && e.Has(script.Isolate) && e.chance(40) {
		e.delayTransfer(at)
		return
	}
	if at == 0 && e.chance(70) {
		node = e.choose(at, script.Leader)
	}
	e.on(at, script.Hold, node)
	e.announce(at, node)
	e.on(at+e.failovers(0.3, 4), script.Release)
}

// delayTransfer makes the victim wait for the snapshot or the entries that it has missed, so that other faults can meet
// the transfer.
func (e *episode) delayTransfer(at time.Duration) {
	e.on(at, script.Hold, victim)
	e.on(at, script.Isolate, victim)
	back := e.stayAway(at, victim)
	e.on(back, script.HoldTransfer, victim)
	e.on(back, script.Heal, victim)
	end := back + e.failovers(0.3, 4)
	e.announce(e.between(back, end), victim)
	e.on(end, script.Release)
	e.announce(end, victim)
}

func (e *episode) loseResponses(at time.Duration, _ string) {
	e.traps = true
	leader := e.choose(at, script.Leader)
	e.on(at, script.LoseResponses, leader)
	e.on(at, script.Release)
	e.announce(at, leader)
}

func (e *episode) maintain(at time.Duration, node string) {
	e.arm(at, node)
	operation := e.Operations[e.IntN(len(e.Operations))]
	e.add(at, script.Step{Form: script.Maintain, Nodes: script.Selector{node}, Operation: operation})
	e.announce(at, node)
	e.on(at+e.time(50*time.Millisecond, 2*time.Second), script.StopMaintenance)
}

// writeLarge fills the log with more bytes than one message or one page of it holds.
func (e *episode) writeLarge(at time.Duration, _ string) {
	e.add(at, script.Step{Form: script.WriteLarge, Nodes: script.Selector{script.Leader}, Count: e.number(8, 64)})
	e.announce(at, victim)
}

// idle stops the clients, since further writes repair or hide some damage.
func (e *episode) idle(at time.Duration, _ string) {
	e.on(at, script.StopClients)
	e.on(at+e.failovers(0.3, 2), script.StartClients)
}
