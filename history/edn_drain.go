package history

import (
	"cmp"
	"errors"
	"slices"
)

// loggedDrains converts the drains of early Jepsen tests, which record each dequeue of a drain as an event of the
// draining process. Some record the invocations of these dequeues, and others repeat the invocation of the drain. The
// dequeue that finds the queue empty may be missing, or fail without a reason, so only the completion of the drain
// shows that nothing was left.
//
// The map holds the processes that are draining. Each of them always has one dequeue in progress.
type loggedDrains map[int]bool

// convert returns the events that replace e.
func (draining loggedDrains) convert(e Event) ([]Event, error) {
	drain, open := e.F == Drain, draining[e.Process]
	if !drain && (e.F != Dequeue || !open) {
		return []Event{e}, nil
	}
	e.F = Dequeue
	switch {
	case e.Type == Invoke && !open:
		draining[e.Process] = true
	case e.Type == Invoke || !open:
		return nil, nil
	case drain || e.Type == Info:
		delete(draining, e.Process)
		if list, is := e.Value.(List); is && len(list.Elements()) > 0 {
			return nil, errors.New("this drain returns its elements, but drains in this history record them as dequeues")
		}
		e.Value = nil
	default:
		next := Event{Index: -1, Time: e.Time, Process: e.Process, Type: Invoke, F: Dequeue, Key: e.Key, Node: e.Node}
		return []Event{e, next}, nil
	}
	return []Event{e}, nil
}

// enqueueOrder numbers the enqueued elements in order of invocation.
type enqueueOrder map[queuedElement]int

type queuedElement struct {
	key   string
	value Value // unquoted
}

// order records an enqueue, and returns the value of e. A drain that returned a set says nothing about the order of its
// elements, so they are sorted by their enqueues, which every ordering guarantee allows.
func (numbers enqueueOrder) order(e Event, isSet bool) Value {
	element := func(v Value) queuedElement { return queuedElement{e.Key, unquote(v)} }
	if e.F == Enqueue && e.Type == Invoke {
		if _, seen := numbers[element(e.Value)]; !seen {
			numbers[element(e.Value)] = len(numbers)
		}
	}
	list, ok := e.Value.(List)
	if !ok || !isSet || e.F != Drain {
		return e.Value
	}
	all := list.Elements()
	slices.SortStableFunc(all, func(a, b Value) int { return cmp.Compare(numbers[element(a)], numbers[element(b)]) })
	return ListOf(all...)
}
