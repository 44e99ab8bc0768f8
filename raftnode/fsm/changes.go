package fsm

import (
	"encoding/binary"
	"slices"
)

// keptBytes limits the history of recent key changes that is kept for watches. Each change counts its key and value,
// plus eventBytes. The history is not replicated state, so it may differ between nodes.
const keptBytes = 8 << 20

const eventBytes = 64

// mostLooked limits the number of changes that one call to Since scans.
const mostLooked = 16 << 10

// An Event is a change to a key.
type Event struct {
	Cell         // Value is empty for a deletion; Revision is the index of the entry that made the change
	Deleted bool // false for a put
}

// Events holds the changes to the keys in a span, in order and without gaps.
type Events struct {
	Events []Event
	// Revision is the index up to which Events is complete. Resume after it.
	Revision uint64
}

// changes is the history of recent changes to all keys.
type changes struct {
	events []Event
	gone   int    // number of discarded elements at the front of events
	bytes  int    // size of the remaining events
	since  uint64 // the history is complete after this index
	most   int
}

func (c *changes) add(e Event) {
	c.events = append(c.events, e)
	c.bytes += e.size()
	for c.bytes > c.most && c.events[c.gone].Revision < e.Revision {
		c.forget()
	}
	if c.gone > 64 && c.gone > len(c.events)/8 { // compact often: the memory saved outweighs the copying
		c.events = slices.Delete(c.events, 0, c.gone)
		c.gone = 0
	}
}

// forget discards all changes made by the oldest remaining entry.
func (c *changes) forget() {
	c.since = c.events[c.gone].Revision
	for c.gone < len(c.events) && c.events[c.gone].Revision == c.since {
		c.bytes -= c.events[c.gone].size()
		c.events[c.gone] = Event{}
		c.gone++
	}
}

func (e Event) size() int { return eventBytes + len(e.Key) + len(e.Value) }

// Since returns the changes to the keys in span after the given index. It stops after about the given number of bytes,
// but never splits the changes of one entry. The result may be partial or empty; its Revision tells how far the scan
// got. kept is false if some of the changes have been discarded.
func (s *KV) Since(span Span, after uint64, bytes int) (found Events, kept bool) {
	c := &s.changes
	if after < c.since {
		return Events{}, false
	}
	found.Revision = max(after, s.applied)
	live := c.events[c.gone:]
	first, _ := slices.BinarySearchFunc(live, after+1, func(e Event, revision uint64) int {
		if e.Revision < revision {
			return -1
		}
		return 1
	})
	size := 0
	for i, e := range live[first:] {
		if (i >= mostLooked || size >= bytes) && e.Revision != live[first+i-1].Revision {
			found.Revision = live[first+i-1].Revision
			return found, true
		}
		if span.Contains(e.Key) {
			found.Events = append(found.Events, e)
			size += e.size()
		}
	}
	return found, true
}

// Encode encodes the events for the Value of a Result.
func (e Events) Encode() string {
	size := 2 * binary.MaxVarintLen64
	for _, one := range e.Events {
		size += 16 + len(one.Key) + len(one.Value)
	}
	data := binary.AppendUvarint(make([]byte, 0, size), e.Revision)
	data = binary.AppendUvarint(data, uint64(len(e.Events)))
	for _, one := range e.Events {
		data = appendText(appendText(append(data, flag(one.Deleted)), one.Key), one.Value)
		data = binary.AppendUvarint(data, one.Revision)
	}
	return textOf(data)
}

// DecodeEvents is the inverse of Events.Encode. Errors wrap ErrDamaged.
func DecodeEvents(value string) (e Events, err error) {
	in := textReader(value)
	e.Revision = in.number()
	for n := in.count(); n > 0 && !in.failed(); n-- {
		deleted := in.flag()
		e.Events = append(e.Events, Event{Cell{in.shared(), in.shared(), in.number()}, deleted})
	}
	return e, in.end()
}
