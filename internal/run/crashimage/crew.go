package crashimage

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"coup/cluster/disktrace"
	"coup/internal/machine"
)

// A crew runs trials at the same time, each in a network of its own.
//
// Most nodes spend most of a recovery waiting, for an election timeout or for their peers. So the crew begins another
// trial whenever CPUs have just been idle. That adapts to the cost of a state, and yields to other work on the machine.
type crew struct {
	all, idle     []*worker
	done          chan *trial
	trials, nodes int          // that are running
	watching      atomic.Int32 // trials that are in their watch

	meter    *machine.Meter
	measured time.Time
	room     headroom
	before   int // the trials that were running at that time
}

// A headroom is what the machine has left for further trials.
type headroom struct {
	cpus          float64 // idle
	memory, space bool    // there is plenty
}

const (
	// measureEvery is long enough for the start of a trial to show in the idle time.
	measureEvery = 100 * time.Millisecond
	// minIdleCPUs is the idle time from which another trial begins.
	minIdleCPUs = 0.3
	// minTrials run even if other processes keep all CPUs busy.
	minTrials = 3
	// maxTrialsPerCPU and maxTrials bound the images, processes and networks that exist at the same time.
	maxTrialsPerCPU, maxTrials = 16, 128
	// The memory and the disk space that trials which have begun may still need, in bytes.
	memoryReserve, spaceReserve = 1 << 30, disktrace.MinFreeSpace + 4*disktrace.MaxImage
)

// working returns the number of running trials that are not in their watch.
func (c *crew) working() int { return c.trials - int(c.watching.Load()) }

// admits reports whether another trial may begin.
func (c *crew) admits(cpus int) bool {
	switch {
	case c.trials == 0:
		return true
	case !c.room.memory || c.trials >= min(maxTrialsPerCPU*cpus, maxTrials):
		return false
	case c.trials < minTrials || c.nodes <= cpus:
		return true
	case c.room.space && (c.working() < minTrials || c.nodes*c.working()/c.trials <= cpus):
		return true
	}
	return c.room.space && c.room.cpus >= minIdleCPUs && c.trials < c.before+max(1, int(c.room.cpus))
}

// measure updates the headroom, unless it has just done so.
func (c *crew) measure(scratch string) {
	if time.Since(c.measured) < measureEvery {
		return
	}
	memory := machine.AvailableMemory()
	c.room = headroom{cpus: c.meter.Idle(), memory: memory == 0 || memory > memoryReserve,
		space: disktrace.HasSpace(scratch, spaceReserve)}
	c.measured, c.before = time.Now(), c.trials
}

// awaitRoom takes the results of trials until another may begin. It returns false if the pass must end instead.
func (e *explorer) awaitRoom(ctx context.Context, l *lane) bool {
	for c := &e.crew; !e.interrupted(ctx); {
		if c.measure(e.scratch); len(c.done) == 0 && (c.trials == 0 || !e.isSerial(l) && c.admits(max(e.CPUs, 1))) {
			return true
		}
		select {
		case t := <-c.done:
			e.collect(t)
		case <-time.After(time.Until(c.measured.Add(measureEvery))):
		}
	}
	return false
}

// interrupted reports whether no trial may begin now.
func (e *explorer) interrupted(ctx context.Context) bool {
	return e.err != nil || len(e.suspects) > 0 || ctx.Err() != nil || e.outOfTime()
}

// begin runs a trial in the background.
func (e *explorer) begin(ctx context.Context, l *lane, t *trial) (err error) {
	if t.lane, t.worker = l, e.shared; !e.isSerial(l) {
		if t.worker, err = e.hire(); err != nil {
			return err
		}
	}
	t.due = e.begun.Add(e.Budget + maxOvertime)
	e.assignWatch(l, t)
	e.charge()
	c := &e.crew
	c.trials, c.nodes, l.running, e.running[t.key] = c.trials+1, c.nodes+len(t.guests), l.running+1, t
	go func() {
		t.worker.run(ctx, t)
		c.done <- t
	}()
	return nil
}

// collect takes a trial that has ended.
func (e *explorer) collect(t *trial) {
	e.charge()
	c := &e.crew
	c.trials, c.nodes = c.trials-1, c.nodes-len(t.guests)
	t.lane.running, t.lane.finished = t.lane.running-1, t.lane.finished+1
	if t.watch > 0 {
		e.watches.running--
	}
	if delete(e.running, t.key); t.worker != e.shared {
		c.idle = append(c.idle, t.worker)
	}
	e.err = errors.Join(e.err, t.err)
	e.finish(t)
}

// drain waits for the trials that are running.
func (e *explorer) drain() {
	for e.crew.trials > 0 {
		e.collect(<-e.crew.done)
	}
}

// hire takes an idle worker that has a network of its own, or adds one. The caller must return it to crew.idle.
func (e *explorer) hire() (w *worker, err error) {
	c := &e.crew
	if last := len(c.idle) - 1; last >= 0 {
		w, c.idle = c.idle[last], c.idle[:last]
	} else if w, err = e.newWorker(true); err == nil {
		c.all = append(c.all, w)
	}
	return w, err
}

func (e *explorer) newWorker(isolated bool) (*worker, error) {
	dir := e.newPath("sandbox")
	sandbox, err := e.Environment.Sandbox(dir, isolated)
	if err != nil {
		return nil, err
	}
	return &worker{setup: &e.Setup, sandbox: sandbox, dir: dir}, nil
}
