package crashimage

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/requests"
	"coup/history"
	"coup/workload"
	"coup/workload/sqlspec"
)

// A probe reads and writes a cluster that has recovered, one operation at a time.
type probe struct {
	*recovery
	client  workload.Client // nil until it is needed
	process int
	events  []history.Event
	used    map[string]history.Int // see dataIndex.renew
	writers []string               // the nodes that have accepted a write since they started
}

// probe compares the data with the history. It then writes, and compares again, because some damage shows only at the
// first write: the node may crash, refuse it, drop it, or overwrite older data. It returns a function that repeats
// the last comparison, or nil if there was none.
func (r *recovery) probe(ctx context.Context) (reread func()) {
	p := &probe{recovery: r, process: r.data.index.process, used: map[string]history.Int{}}
	defer p.endProcess()
	ctx = sqlspec.OnImage(ctx, sqlspec.Past{From: r.setup.Clock.Add(r.setup.Timeline.Load),
		To: r.setup.Clock.Add(r.data.at)})
	options := r.data.index.options
	g := guarantee.For(options.Consistency, options.Model)
	var lag time.Duration
	if g.StaleReads.Allowed {
		lag = g.CatchUp(catchUpTime)
	}
	again := func(c *dataCheck) func() {
		return func() {
			defer p.endProcess()
			if p.restartedAgain {
				p.writers = nil
			}
			p.compare(ctx, c, lag, true)
		}
	}
	if r.data.hasData && !p.compare(ctx, r.data, lag, false) {
		return nil
	}
	writes := r.data.writes()
	if len(writes) == 0 && r.data.hasData {
		return again(r.data)
	} else if len(writes) == 0 || !p.write(ctx, writes) {
		return nil
	}
	if options.Model != model.Register { // the other checkers may expect the final reads to follow a quiet period
		lag = max(lag, catchUpTime)
	}
	c := r.data.including(writes)
	if r.written = p.compare(ctx, c, lag, true); r.written && r.surveys {
		read := c.reads(p.members, false).Next(p.now())
		r.surveyed.reads = read.Kind == workload.Invoke && p.succeedsEverywhere(ctx, func() workload.Op { return read.Op })
		r.surveyed.writes = p.succeedsEverywhere(ctx, func() workload.Op { return c.index.renew(writes[0], p.used) })
	}
	return again(c)
}

// succeedsEverywhere reports whether an operation succeeds at each node. In many systems, only the leader serves.
func (p *probe) succeedsEverywhere(ctx context.Context, next func() workload.Op) bool {
	return !slices.ContainsFunc(p.members, func(node string) bool {
		op := next()
		op.Node = node
		return p.do(ctx, op, false).Type != history.OK
	})
}

// after returns the member that follows a node.
func (p *probe) after(node string) string {
	return p.members[(slices.Index(p.members, node)+1)%len(p.members)]
}

// catchUpTime is how long replicas that may serve stale reads get to catch up, unless their guarantee has a bound.
const catchUpTime = 15 * time.Second

// compare reads the data and checks it, and reports whether the trial goes on. It repeats the reads for as long as
// replicas may lag. It reads at the node that crashed, and before the writes, which may repair a key, also at a peer.
func (p *probe) compare(ctx context.Context, c *dataCheck, lag time.Duration, afterWrites bool) bool {
	first := len(p.events)
	for until := time.Now().Add(lag); ; {
		last := !time.Now().Before(until)
		p.endProcess()
		complete := p.read(ctx, c.reads(p.members, !afterWrites), p.key.node)
		if complete && !afterWrites && len(p.members) > 1 {
			complete = p.read(ctx, c.reads(p.members, false), p.after(p.key.node))
		}
		if !p.supervise(ctx) {
			return false
		}
		found, decided := c.check(ctx, p.events, first)
		p.withData = p.withData || decided
		switch {
		case len(found.reasons) == 0:
			return complete
		case last || !complete:
			p.problem = &found
			return false
		case !p.pause(ctx):
			return false
		case !slices.ContainsFunc(p.events[first:], func(e history.Event) bool { return consumes(e.F) }):
			p.events = p.events[:first]
		}
	}
}

// consumes reports whether a final read changes its object, as that of a queue does.
func consumes(f history.F) bool { return f != history.Txn && f.Changes() }

// read performs reads, and reports whether all have succeeded. They go to node until one fails, or for good if that
// node is required to serve them.
func (p *probe) read(ctx context.Context, reads workload.Final, node string) bool {
	required := node == p.key.node && p.required.reads
	for p.progressed = time.Now(); ; {
		next := reads.Next(p.now())
		if next.Kind == workload.Done {
			return true
		} else if next.Kind == workload.Wait {
			if !p.pause(ctx) {
				return false
			}
			continue
		}
		op := next.Op
		if node != "" && !op.FollowerRead {
			op.Node = node
		}
		if consumes(op.F) {
			p.aboutToChange()
		}
		done := p.do(ctx, op, false)
		if reads.Completed(done); done.Type != history.OK && !required {
			node = ""
		}
		if !p.goesOn(ctx, done, "a read", op.Node, required) {
			return false
		}
	}
}

// write makes changes, and reports whether all have succeeded. It begins at the node that crashed, and moves on after a
// failure unless that node is required to serve them.
func (p *probe) write(ctx context.Context, writes []workload.Op) bool {
	p.aboutToChange()
	p.progressed = time.Now()
	node := p.key.node
	for i, change := range writes {
		for try := 1; ; try++ {
			op := p.data.index.renew(change, p.used)
			op.Node = node
			done := p.do(ctx, op, true)
			if done.Type == history.OK {
				if p.writers = append(p.writers, node); i == 0 && op.F == history.Write && p.data.index.swaps {
					done = p.swap(ctx, op)
				}
			}
			if isImpossible(done) {
				return p.rejectResponse(ctx, writes)
			} else if !p.goesOn(ctx, done, "a write", node, p.required.writes) {
				return false
			} else if done.Type == history.OK || isCustom(op) && try == len(p.members) {
				break
			} else if !p.required.writes {
				node = p.after(node)
			}
		}
	}
	return true
}

// swap follows a write with a cas, which a store may handle differently. A mismatch counts as a success here, and is
// left to the checker.
func (p *probe) swap(ctx context.Context, write workload.Op) history.Event {
	op := p.data.index.renew(write, p.used)
	op.F, op.Value = history.CAS, history.Pair{int64(write.Value.(history.Int)), int64(op.Value.(history.Int))}
	done := p.do(ctx, op, true)
	if strings.HasPrefix(done.Error, history.ErrorMismatch) {
		done.Type = history.OK
	}
	return done
}

// rejectResponse sets the problem after an impossible response to a write. It returns false.
func (p *probe) rejectResponse(ctx context.Context, writes []workload.Op) bool {
	if found, _ := p.data.including(writes).check(ctx, p.events, len(p.events)-2); p.supervise(ctx) &&
		len(found.reasons) > 0 {
		p.problem = &found
	}
	return false
}

func (p *probe) aboutToChange() {
	if p.changedData.IsZero() {
		p.changedData = time.Now()
	}
}

func (p *probe) now() time.Duration { return time.Since(p.setup.Clock) }

// requestTimeout is the timeout of an operation that does not have its own.
const requestTimeout = 3 * time.Second

// do performs an operation and returns its completion. It records that too, but a failure only if keepFailure is set.
func (p *probe) do(ctx context.Context, op workload.Op, keepFailure bool) history.Event {
	if p.client == nil {
		p.client = p.newClient()
	}
	given := op.Process
	op.Process = p.process
	invoked := op.Invocation(p.now())
	limited, cancel := context.WithTimeout(ctx, op.Timeout(requestTimeout))
	defer cancel()
	stop := p.keepSampling(func() {})
	done := p.client.Do(limited, op)
	stop()
	if done.Time = p.now(); done.Type != history.Fail || keepFailure || isImpossible(done) {
		invoked.Index, done.Index = int64(len(p.events)), int64(len(p.events)+1)
		p.events = append(p.events, invoked, done)
	}
	if slices.Contains(p.writers, op.Node) && requests.IsInternal(done.Error) &&
		!requests.IsExpected(done.Error, p.data.index.options.ExpectedErrors) {
		p.internalError = cmp.Or(p.internalError, fmt.Sprintf("a %s at %s failed: %s", op.F, op.Node, done.Error))
	}
	if fallible, ok := p.client.(workload.Fallible); ok && fallible.Failure() != nil {
		p.err = fallible.Failure()
	}
	if done.Type == history.Info {
		p.endProcess()
	} else if done.Type == history.OK {
		p.responded[cmp.Or(done.Node, op.Node)] = invoked.Time
	}
	done.Process = given
	return done
}

func isImpossible(done history.Event) bool {
	return strings.HasPrefix(done.Error, history.ErrorImpossible)
}

// goesOn reports whether another operation may follow one that has completed. After a failure it waits for a moment.
// required means that no other node is tried.
func (p *probe) goesOn(ctx context.Context, done history.Event, what, node string, required bool) bool {
	switch {
	case isImpossible(done):
		return false
	case done.Type == history.OK:
		p.progressed = time.Now()
		return true
	}
	why := fmt.Sprintf("%s at %s fails: %s", what, node, done.Error)
	if !required {
		node = ""
	}
	return p.pause(ctx) && !p.timedOut(why, node)
}

// endProcess closes the client, so that the next operation belongs to a new process.
func (p *probe) endProcess() {
	if p.client == nil {
		return
	}
	if held, ok := p.client.(io.Closer); ok {
		_ = held.Close() // the nodes are about to be killed
	}
	p.client, p.process = nil, p.process+1
}
