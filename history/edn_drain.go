package history

import "errors"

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
