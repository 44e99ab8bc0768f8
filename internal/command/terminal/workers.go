package terminal

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"coup/internal/format"
	"coup/internal/run/runner"
)

// Workers returns the function for search.Search.Observe. Its observers mark each line with the number of the cluster,
// and share one status line.
func (t *Terminal) Workers(workers int) func(number, worker int) runner.Observer {
	all := &workerStatus{to: t, begun: time.Now(), latest: make([]runner.Progress, workers)}
	return func(number, worker int) runner.Observer {
		return workerTerminal{t.ofCluster(number), all, worker}
	}
}

// ofCluster returns a Terminal that prints through t, and marks each line with the number of a cluster.
func (t *Terminal) ofCluster(number int) *Terminal {
	out := markedLines{t, fmt.Sprintf("%5s", fmt.Sprintf("[%d]", number))}
	return &Terminal{Out: out, Program: t.Program, Color: t.Color, Width: t.Width, Brief: t.Brief}
}

// markedLines writes the output of another Terminal, which is already escaped, with a mark before each line.
type markedLines struct {
	to   *Terminal
	mark string
}

func (m markedLines) Write(text []byte) (int, error) {
	m.to.mu.Lock()
	defer m.to.mu.Unlock()
	for line := range strings.Lines(string(text)) {
		m.to.print(m.to.Paint(Dim, m.mark)) // which also notices a closed pipe
		_, _ = io.WriteString(m.to.Out, line)
	}
	return len(text), nil
}

// A workerTerminal is the observer of one cluster among several.
type workerTerminal struct {
	*Terminal
	all    *workerStatus
	worker int
}

// Progress implements runner.Observer.
func (w workerTerminal) Progress(p runner.Progress) {
	w.noteTime(p)
	w.mu.Lock()
	w.announceStop(p)
	if p.Left == 0 && p.OK > 0 && w.step != "" { // the shared line has no room for each cluster's step
		p.Overtime = "for the final checks"
	}
	w.mu.Unlock()
	w.all.update(w.worker, p)
}

// A workerStatus sums up the progress of the current clusters.
type workerStatus struct {
	to    *Terminal
	begun time.Time

	mu     sync.Mutex
	latest []runner.Progress // by worker
}

func (s *workerStatus) update(worker int, p runner.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest[worker] = p
	sum := runner.Progress{Unsaid: true}
	for _, p := range s.latest {
		sum.Left, sum.OK, sum.Fail, sum.Info = max(sum.Left, p.Left), sum.OK+p.OK, sum.Fail+p.Fail, sum.Info+p.Info
		sum.Overtime = cmp.Or(sum.Overtime, p.Overtime)
		sum.Waiting = cmp.Or(sum.Waiting, p.Waiting)
		if p.Left > 0 {
			sum.Rate += p.Rate
		}
	}
	s.to.Status(time.Since(s.begun), format.Of(len(s.latest), "cluster")+"  "+progressLine(sum))
}
