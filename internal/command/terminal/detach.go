package terminal

import (
	"errors"
	"io"
	"syscall"
)

// maxQueued is the number of writes that a detached Terminal holds while its output is blocked.
const maxQueued = 4096

// Detach makes t write in the background, so that a reader who stops, as after Ctrl-S, does not block the caller.
// Output beyond maxQueued writes is then omitted. flush waits for the rest, and makes t write directly again.
func (t *Terminal) Detach() (flush func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	out, lost, queue, done := t.Out, t.lost, &outputQueue{texts: make(chan string, maxQueued)}, make(chan struct{})
	t.Out = queue
	go func() {
		defer close(done)
		for text := range queue.texts {
			if _, err := io.WriteString(out, text); errors.Is(err, syscall.EPIPE) && lost != nil {
				lost()
			}
		}
	}()
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		close(queue.texts)
		<-done
		if t.Out = out; queue.omitted {
			t.print("\n  Some output was omitted, because nothing was reading it.\n")
		}
	}
}

// An outputQueue is a writer that never blocks. Terminal.mu guards it.
type outputQueue struct {
	texts   chan string
	omitted bool
}

func (q *outputQueue) Write(p []byte) (int, error) {
	select {
	case q.texts <- string(p):
	default:
		q.omitted = true
	}
	return len(p), nil
}
