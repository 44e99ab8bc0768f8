package crashimage

import (
	"maps"
	"os"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/internal/format"
)

// A cursor is a replay of a trace that has reached a position.
type cursor struct {
	disktrace.Replay
	source   *source
	position int64
}

// image builds the image of a trace at a position; see disktrace.Replay.
func (e *explorer) image(s *source, until int64, crash disktrace.Crash, into disktrace.Image) (disktrace.Image, error) {
	c := e.cursors[s.trace]
	if c == nil || c.position > until {
		// Of the recoveries, only those that lead to this one are likely to be needed again.
		maps.DeleteFunc(e.cursors, func(_ *disktrace.Trace, other *cursor) bool {
			needed := other.source.parent == nil && other != c ||
				s.parent != nil && slices.ContainsFunc(s.parent.chain(), func(p *state) bool { return p.source == other.source })
			if !needed {
				other.Close()
			}
			return !needed
		})
		var err error
		base := e.newPath("replay")
		if p := s.parent; p != nil {
			_, err = e.image(p.source, p.until, p.crash, disktrace.Image{Dir: base})
		} else {
			err = os.Mkdir(base, 0o755)
		}
		if err != nil {
			return disktrace.Image{}, err
		}
		c = &cursor{source: s}
		if c.Replay, err = e.Environment.Replay(s.trace, base); err != nil {
			return disktrace.Image{}, err
		}
		e.cursors[s.trace] = c
	}
	c.position = until
	return c.Image(into, until, crash)
}

// spareImage returns a place for an image of a node: one of its images that is no longer in use, or a new one.
func (e *explorer) spareImage(node string) (image disktrace.Image) {
	if spare := e.spare[node]; len(spare) > 0 {
		image, e.spare[node] = spare[len(spare)-1], spare[:len(spare)-1]
		return image
	}
	return disktrace.Image{Dir: e.newPath("image")}
}

// release takes back the images of a trial.
func (e *explorer) release(t *trial) {
	for _, g := range t.guests {
		e.spare[g.launch.ID] = append(e.spare[g.launch.ID], g.image)
	}
}

// A guest is a node or service that takes part in a trial.
type guest struct {
	launch cluster.Launch
	starts int
	image  disktrace.Image
}

// prepare builds the images for a trial of a state: those of its node and the services, or of the whole cluster. into
// returns the place for a node's image. The trial is nil if the state has no images; an error ends the search.
func (e *explorer) prepare(s *state, whole bool, into func(node string) disktrace.Image) (*trial, error) {
	if err := disktrace.CheckSpace(e.scratch); err != nil || s.instant.After(e.end) {
		return nil, err
	}
	begun, subject := time.Now(), s.source.trace.Node
	t := &trial{state: s, whole: whole, complete: whole || e.single, patience: e.patience(),
		required: e.controls.everyNode}
	t.newClients = t.complete && e.clientsRemember && e.beforeWorkload(s.instant)
	for _, trace := range e.traces {
		launch, starts := trace.LaunchAt(s.instant)
		if launch == nil {
			continue
		}
		service := launch.Begins == cluster.Auxiliary
		if !service {
			t.members = append(t.members, trace.Node)
		}
		g, err := guest{launch: *launch, starts: starts}, error(nil)
		switch {
		case trace.Node == subject:
			g.starts += len(s.chain()) - 1
			g.image, err = e.image(s.source, s.until, s.crash, into(subject))
			t.image = g.image
		case service || whole:
			crash := disktrace.Crash{Mode: crashpoint.Process}
			if s.allLose && !service { // no fault affects a service unless it names it
				crash.Mode = crashpoint.After
			}
			var until int64
			if until, err = trace.PositionAt(s.instant); err == nil {
				g.image, err = e.image(e.sourceOf(trace), until, crash, into(trace.Node))
			}
		default:
			continue
		}
		if err != nil {
			e.release(t)
			return nil, e.cannotBuild(s, err)
		}
		if t.key.digest = 31*t.key.digest + g.image.Digest(nil); service {
			t.guests = slices.Insert(t.guests, 0, g) // they start first
		} else {
			t.guests = append(t.guests, g)
		}
	}
	if t.image.Dir == "" { // the node has left the cluster
		e.release(t)
		return nil, nil
	}
	if t.key.node, t.key.whole = subject, whole; t.complete {
		t.data = e.data.at(s.instant.Sub(e.Clock))
		t.key.completed = e.data.completedBy(s.instant.Sub(e.Clock))
	}
	e.Counts.Preparing += time.Since(begun)
	return t, nil
}

// cannotBuild gives up the later part of the traces after an image could not be built, as when the data has outgrown
// its limit. It returns an error if no part is left.
func (e *explorer) cannotBuild(s *state, err error) error {
	if s.source.parent != nil {
		e.note("A crash during a recovery has no image: %v.", err)
		return nil
	}
	loaded := e.Clock.Add(e.Timeline.Load)
	if s.instant.Sub(loaded) < time.Second {
		return err
	}
	e.end = loaded.Add(s.instant.Sub(loaded) / 2)
	e.Notes = slices.DeleteFunc(e.Notes, func(note string) bool { return note == e.endNote })
	e.note("Crash images may be missing after %s: %v.", format.Time(e.end.Sub(e.Clock)), err)
	e.endNote = e.Notes[len(e.Notes)-1]
	return nil
}

// An imageKey is equal for trials that must have the same result. An image that is correct at one instant may lack a
// write that was acknowledged by the next, so the history is part of it.
type imageKey struct {
	node      string
	whole     bool
	completed int    // operations before the crash; 0 if the data is not checked
	digest    uint64 // of the image, or of the part of it that a recovery has read
}

// maxReads bounds the different sets of reads against which each image is compared.
const maxReads = 64

// passedImages remembers what the recoveries that succeeded have read.
type passedImages struct {
	keys  map[imageKey]bool
	reads []disktrace.Reads
	// readsAt has the indexes in reads that belong to the keys with a node and a history.
	readsAt map[imageKey][]int
}

func (p *passedImages) add(t *trial) {
	if p.keys == nil {
		p.keys, p.readsAt = map[imageKey]bool{}, map[imageKey][]int{}
	}
	if p.keys[t.key] = true; t.whole || len(t.guests) > 1 {
		return // the result also depends on the other nodes
	}
	reads := t.usage[t.key.node].Reads
	i := slices.IndexFunc(p.reads, func(other disktrace.Reads) bool { return maps.Equal(reads, other) })
	if i < 0 && len(p.reads) == maxReads {
		return
	} else if i < 0 {
		i, p.reads = len(p.reads), append(p.reads, reads)
	}
	key := imageKey{node: t.key.node, completed: t.key.completed}
	if !slices.Contains(p.readsAt[key], i) {
		p.readsAt[key] = append(p.readsAt[key], i)
	}
	key.digest = t.image.Digest(reads)
	p.keys[key] = true
}

// has reports whether a recovery has succeeded that read nothing in which the trial's image differs.
func (p *passedImages) has(t *trial) bool {
	key := imageKey{node: t.key.node, completed: t.key.completed}
	return p.keys[t.key] || !t.whole && slices.ContainsFunc(p.readsAt[key], func(i int) bool {
		key.digest = t.image.Digest(p.reads[i])
		return p.keys[key]
	})
}

// skip disposes of a trial if its result is known, or will be that of a running one. A trial without a watch says
// nothing about one that needs it: its nodes may not have read the damaged file yet.
func (e *explorer) skip(l *lane, t *trial) bool {
	begun := time.Now()
	defer func() { e.Counts.Preparing += time.Since(begun) }()
	switch twin, watched := e.running[t.key], e.needsWatch(l, t); {
	case watched && e.watches.passed.has(t), !watched && e.passed.has(t):
		e.countSkipped(t.state, t.complete)
	case twin != nil && (!watched || twin.watch > 0):
		twin.twins = append(twin.twins, t.state)
	default:
		return false
	}
	e.release(t)
	return true
}
