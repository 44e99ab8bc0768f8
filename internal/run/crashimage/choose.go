package crashimage

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

// modes returns the modes in which a class is tried, the most revealing first.
func modes(class string) []crashpoint.Mode {
	const after, before, names, torn = crashpoint.After, crashpoint.Before, crashpoint.Names, crashpoint.Torn
	switch crashpoint.OpOf(class) {
	case crashpoint.Fsync:
		if strings.HasSuffix(class, " (new 1st)") { // few programs expect a file whose header is incomplete
			return []crashpoint.Mode{torn, after, before, crashpoint.Later, names, crashpoint.Process}
		}
		return []crashpoint.Mode{after, torn, before, crashpoint.Later, names, crashpoint.Process}
	case crashpoint.Write:
		return []crashpoint.Mode{torn, crashpoint.Process, after, names, crashpoint.Later}
	case crashpoint.SyncDir:
		return []crashpoint.Mode{after, before, torn, crashpoint.Later}
	case crashpoint.Rename:
		return []crashpoint.Mode{names, crashpoint.Undone, crashpoint.Process, torn, crashpoint.Later, after}
	}
	return []crashpoint.Mode{names, crashpoint.Process, torn, crashpoint.Later, after}
}

// maxFailures is the number of failed images after which a class is left alone.
const maxFailures = 2

// A class is steady if it has calls in more than 1/steadyPart as many seconds as the class with the most.
const steadyPart = 4

// choose returns up to count states for a lane, in the order in which the traces reach them. It takes the classes that
// have had the fewest images. Among those, the workload's come first, because an image of the first start may repeat a
// slow initialization. Within each group it takes renames, and then the rarest.
func (e *explorer) choose(l *lane, count int) []*state {
	lane := laneIndex(l.whole)
	states := l.returned
	l.returned = nil
	var classes []*class
	for _, name := range slices.Sorted(maps.Keys(e.pool.classes)) {
		c := e.pool.classes[name]
		if c.discarded = e.Coverage.IsDiscarded(name); !c.discarded && c.failures < maxFailures {
			classes = append(classes, c)
		}
	}
	if l.steady {
		most := 0
		for _, c := range e.pool.classes {
			most = max(most, c.seconds)
		}
		classes = slices.DeleteFunc(classes, func(c *class) bool { return c.seconds <= most/steadyPart })
	}
	e.rand.Shuffle(len(classes), func(i, j int) { classes[i], classes[j] = classes[j], classes[i] })
	rank := func(c *class) (rank int) {
		if crashpoint.OpOf(c.name) != crashpoint.Rename {
			rank = min(c.calls, sampleSize)
		}
		if c.seconds == 0 {
			rank += sampleSize + 1
		}
		return rank
	}
	for len(states) < count && len(classes) > 0 {
		// Every class gets one image in each run, if there is time. Earlier runs only decide the order.
		slices.SortStableFunc(classes, func(a, b *class) int {
			return cmp.Or(a.tries[lane]-b.tries[lane], a.earlier[lane]-b.earlier[lane], rank(a)-rank(b))
		})
		fewest := classes[0].tries[lane]
		classes = slices.DeleteFunc(classes, func(c *class) (exhausted bool) {
			if c.tries[lane] > fewest || len(states) >= count {
				return false
			}
			s := e.nextState(c, l.whole)
			if s != nil {
				states = append(states, s)
			}
			return s == nil
		})
	}
	slices.SortStableFunc(states, func(a, b *state) int {
		return cmp.Or(a.instant.Compare(b.instant), a.source.number-b.source.number, cmp.Compare(a.until, b.until))
	})
	return states
}

// nextState returns a state of a class that has not been tried, or nil. Consecutive ones differ in call and mode.
func (e *explorer) nextState(c *class, whole bool) *state {
	lane, all := laneIndex(whole), modes(c.name)
	for ; c.next[lane] < len(c.points)*len(all); c.next[lane]++ {
		i, round := c.next[lane]%len(c.points), c.next[lane]/len(c.points)
		s := e.resolve(c.points[i], all[(i+round+c.earlier[lane])%len(all)])
		if s == nil {
			continue
		}
		if key := (stateKey{s.source, s.until, s.crash, whole}); !e.pool.tried[key] {
			e.pool.tried[key] = true
			s.class, s.allLose = c, whole && s.crash.Mode != crashpoint.Process
			c.next[lane]++
			c.tries[lane]++
			return s
		}
	}
	return nil
}

// maxIdle is how long after a node's last call the instant of a state may be.
const maxIdle = time.Second

// resolve returns the state that a crash at a point leaves, or nil if it has no image. As in a live crash, the node
// runs on until its next call, so that it can send the responses that the earlier ones allowed.
func (e *explorer) resolve(p point, mode crashpoint.Mode) *state {
	r := p.source.trace.Read(p.position)
	call, err := r.Next()
	if err != nil {
		return nil
	}
	s := &state{point: p, seen: crashpoint.Describe(call.Call), crash: disktrace.Crash{Mode: mode}, until: p.position,
		instant: call.At}
	if mode == crashpoint.Torn {
		s.crash.Seed = e.rand.Uint64()
	}
	last, runsUntil := call.At, call.At.Add(mode.RunTime())
	if mode == crashpoint.Torn && call.Call.Op == crashpoint.Fsync {
		s.crash.Syncing = call.Inode
	} else if mode != crashpoint.Before {
		for {
			s.until, s.instant = r.Position, p.source.end
			next, err := r.Next()
			if err != nil || next.At.After(p.source.end) {
				break
			}
			ends := next.Kind == disktrace.Base || next.Kind == disktrace.Mount || next.Kind >= disktrace.Restart
			saves := mode == crashpoint.Undone && (next.Call.SavesNames || next.Kind == disktrace.Commit)
			passive := next.Kind == disktrace.Lookup || next.Kind == disktrace.Drop
			if s.instant = next.At; !passive && (ends || saves || !next.At.Before(runsUntil)) {
				break
			}
			last = next.At
		}
	}
	switch {
	case p.source.parent != nil:
		s.instant = p.source.parent.instant
		return s
	case s.instant.Sub(last) > maxIdle:
		s.instant = last.Add(maxIdle)
	}
	if !e.usable(s.instant) {
		return nil
	}
	return s
}
