package crashimage

import (
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

// A source is the trace of a node in the run, or of a recovery from an image.
type source struct {
	trace  *disktrace.Trace
	parent *state // the image that the recovery began with; nil for a trace of the run
	end    time.Time
	number int // counts the recoveries from 1
	// lateFrom is the time of the first entry past the horizon, or zero.
	lateFrom time.Time
}

// A point is one call in a trace.
type point struct {
	source   *source
	position int64
	name     string // of its crash point
}

// A state is the result of a crash at a point.
type state struct {
	point
	class *class
	seen  string // see crashpoint.Hit
	crash disktrace.Crash
	until int64 // the position of the first entry that has not happened
	// instant is the latest time at which the run can have been in this state. For a crash in a recovery, it is that of
	// the first crash.
	instant time.Time
	// allLose makes the other nodes lose their unsynced data too, if the whole cluster is started.
	allLose bool
}

// chain returns the crashes that led to the state, in order and including its own.
func (s *state) chain() []*state {
	if s.source.parent == nil {
		return []*state{s}
	}
	return append(s.source.parent.chain(), s)
}

// A class holds a sample of the calls of one class of crash points.
type class struct {
	name   string
	points []point
	calls  int
	weight float64 // of the calls, while they are being sampled; see horizon.weight
	// seconds counts the seconds of the workload in which it has calls, for each node. second is the last of them.
	seconds, second int
	// tries counts the states that were chosen, and next is the number of the next one in the sample. Both are for a node
	// alone and for the whole cluster.
	tries, next [2]int
	earlier     [2]int // images of earlier runs
	failures    int

	discarded, checked, partlyChecked bool
}

// A pool holds the states that are left to try.
type pool struct {
	classes    map[string]*class
	tried      map[stateKey]bool
	recoveries []*source
	bytes      int64 // of their traces
}

type stateKey struct {
	source *source
	until  int64
	crash  disktrace.Crash
	whole  bool
}

func laneIndex(whole bool) int {
	if whole {
		return 1
	}
	return 0
}

// count sets the numbers of classes. Some may have been merged since they were added.
func (p *pool) count(coverage *crashpoint.Coverage, counts *record.CrashImages) {
	checked, partly := map[string]bool{}, map[string]bool{}
	for _, c := range p.classes {
		if name := coverage.ClassOf(c.name); !coverage.IsDiscarded(name) {
			checked[name], partly[name] = checked[name] || c.checked, partly[name] || c.partlyChecked
		}
	}
	counts.Classes = len(checked)
	for name := range checked {
		if checked[name] {
			counts.CheckedClasses++
		} else if partly[name] {
			counts.PartlyCheckedClasses++
		}
	}
}

const (
	// sampleSize is the number of calls of a class that one scan keeps.
	sampleSize = 32
	// maxNames bounds the points that a scan tells apart.
	maxNames = 4 * crashpoint.MaxClasses
	// rareCalls is the number of calls below which a class also takes those of recoveries from images.
	rareCalls = 4
	// maxDepth is the largest number of crashes that lead to one state.
	maxDepth = 3
	// maxRecoveryTrace and maxRecoveryTraces limit the trace of one recovery, and all that are kept, in bytes.
	maxRecoveryTrace, maxRecoveryTraces = 64 << 20, 256 << 20
)

// sample returns a random sample of the usable calls of each point in a trace, as classes of their own.
func (e *explorer) sample(s *source, into map[string]*class) error {
	h, err := e.horizonOf(s)
	if err != nil {
		return err
	}
	var namer crashpoint.Namer
	for r := s.trace.Read(0); ; {
		position := r.Position
		entry, err := r.Next()
		switch {
		case errors.Is(err, io.EOF) || err == nil && entry.At.After(s.end):
			return nil
		case err != nil:
			return err
		case entry.Kind == disktrace.Mount:
			namer = crashpoint.Namer{}
		}
		if s.lateFrom.IsZero() && h.isLate(position) {
			s.lateFrom = entry.At
		}
		if entry.Call.Op == "" {
			continue
		}
		name := namer.Name(entry.Call)
		if s.parent == nil && !e.usable(entry.At) {
			continue
		}
		if into[name] == nil && len(into) == maxNames {
			e.note("The traces have more than %d different crash points, so some have no images.", maxNames)
			continue
		} else if into[name] == nil {
			into[name] = &class{name: name}
		}
		c := into[name]
		if second := 1 + int(entry.At.Sub(e.Clock)/time.Second); s.parent == nil && !e.beforeWorkload(entry.At) &&
			second != c.second {
			c.seconds, c.second = c.seconds+1, second
		}
		weight := h.weight(position)
		if c.calls, c.weight = c.calls+1, c.weight+weight; len(c.points) < sampleSize {
			c.points = append(c.points, point{s, position, c.name})
		} else if i := e.rand.Float64() * c.weight / weight; i < sampleSize {
			c.points[int(i)] = point{s, position, c.name}
		}
	}
}

// classOf returns the class of a point, which it adds if necessary. It returns nil if the point is not to be explored.
func (e *explorer) classOf(point string) *class {
	name := e.Coverage.ClassOf(point)
	wanted := func(only string) bool { return e.Coverage.ClassOf(only) == name }
	if len(e.Only) > 0 && !slices.ContainsFunc(e.Only, wanted) || e.Coverage.Avoids(name) {
		return nil
	}
	if e.pool.classes[name] == nil {
		fully, partly := e.Coverage.Images(name)
		e.pool.classes[name] = &class{name: name, earlier: [2]int{fully + partly, fully}}
	}
	return e.pool.classes[name]
}

// scan gives the classes a new sample of the calls in the run's traces.
func (e *explorer) scan() error {
	if e.pool.classes == nil {
		e.pool.classes, e.pool.tried = map[string]*class{}, map[stateKey]bool{}
	}
	found := map[string]*class{}
	for _, t := range e.traces {
		if !slices.Contains(e.Traits.Services, t.Node) {
			if err := e.sample(e.sourceOf(t), found); err != nil {
				return err
			}
		}
	}
	names := slices.Sorted(maps.Keys(found))
	e.Coverage.Recorded(names)
	for _, c := range e.pool.classes {
		c.points = slices.DeleteFunc(c.points, func(p point) bool { return p.source.parent == nil })
		c.calls, c.next, c.seconds = len(c.points), [2]int{}, 0
	}
	for _, name := range names {
		if c := e.classOf(name); c != nil {
			c.points, c.calls = append(c.points, found[name].points...), c.calls+found[name].calls
			c.seconds = max(c.seconds, found[name].seconds)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(e.pool.classes)) {
		c := e.pool.classes[name]
		e.rand.Shuffle(len(c.points), func(i, j int) { c.points[i], c.points[j] = c.points[j], c.points[i] })
		c.points = c.points[:min(len(c.points), 2*sampleSize)]
	}
	return nil
}

// sourceOf returns the source for a trace of the run.
func (e *explorer) sourceOf(t *disktrace.Trace) *source {
	if e.sources[t] == nil {
		e.sources[t] = &source{trace: t, end: e.end}
	}
	return e.sources[t]
}

// recordRecovery makes a trial record the file operations of its node, unless crashes in them cannot be explored. A
// recovery may change the state of a service, which its image would then lack.
func (e *explorer) recordRecovery(t *trial) {
	if len(t.state.chain()) < maxDepth && len(e.Traits.Services) == 0 && e.pool.bytes < maxRecoveryTraces {
		t.recording = &disktrace.Recording{Limit: maxRecoveryTrace}
		t.recovery = t.recording.NewTrace(t.state.source.trace.Node, e.newPath("trace"))
	}
}

// scanRecovery adds the calls of a trial's recovery to the classes that have few.
func (e *explorer) scanRecovery(t *trial) {
	if t.recording == nil {
		return
	}
	s := &source{trace: t.recovery, parent: t.state, number: len(e.pool.recoveries) + 1}
	if s.end, _ = t.recording.Finish(); !t.changedData.IsZero() && t.changedData.Before(s.end) {
		s.end = t.changedData
	}
	found, used := map[string]*class{}, false
	if t.passed() && len(t.exits) == 0 && e.sample(s, found) == nil {
		names := slices.Sorted(maps.Keys(found))
		e.Coverage.Recorded(names)
		for _, name := range names {
			if c := e.classOf(name); c != nil && c.calls < rareCalls && !c.discarded {
				points := found[name].points
				c.points, c.calls, used = append(c.points, points[e.rand.IntN(len(points))]), c.calls+1, true
				c.next = [2]int{} // the numbering has changed, and states that were tried are passed over
			}
		}
	}
	if !used {
		s.trace.Remove()
		return
	}
	e.pool.recoveries, e.pool.bytes = append(e.pool.recoveries, s), e.pool.bytes+s.trace.Size()
}
