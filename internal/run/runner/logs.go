package runner

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/cluster/writewatch"
	"coup/internal/judge/exits"
	"coup/nemesis"
	"coup/systems"
)

const (
	// searchInterval is the time between two searches of logs that the nodes write on this machine.
	searchInterval = 500 * time.Millisecond
	// copyDelay is how long a line of a container's log file may take to reach the run's directory.
	copyDelay = 2 * time.Second
	// fetchTimeout bounds copying the logs during a run.
	fetchTimeout = 10 * time.Second
	logsLane     = "logs"
)

// A logWatch searches the logs of a cluster. A line is dated by the searches before and after it, so there is one
// wherever an excuse for a log begins or ends.
type logWatch struct {
	mu   sync.Mutex // is held during a fetch, so the loop never waits for it
	logs *exits.Logs
	// remote is the cluster if its logs reach the run's directory only when they are collected.
	remote cluster.Cluster
	flush  func() // completes the local logs
	dir    string

	// Only the loop uses these.
	searched time.Duration // when local logs were last searched
	fetches  int           // of remote logs: 1 is in progress, and a second may be due
}

func newLogWatch(c cluster.Cluster, dir string, patterns exits.Patterns) *logWatch {
	w := &logWatch{logs: exits.OpenLogs(dir, patterns), flush: func() {}, dir: dir}
	if local, ok := c.(interface{ FlushLogs() }); ok {
		w.flush = local.FlushLogs
	}
	if _, remote := c.(interface{ KeepsLogsRemotely() }); remote {
		w.remote = c
	}
	return w
}

// restart prepares for a run, whose clock starts at zero.
func (w *logWatch) restart() {
	w.logs.Restart()
	w.searched, w.fetches = 0, 0
}

// fetch collects and searches remote logs. The final search makes up for a failure, and reports it.
func (w *logWatch) fetch(ctx context.Context, now func() time.Duration, injecting []record.Injection) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if began := now(); w.remote.Collect(ctx, false) == nil {
		_ = w.logs.Search(record.Span{From: began, To: now()}, injecting)
	}
}

// finish searches logs that have been collected, and passes all matches to keep.
func (w *logWatch) finish(now time.Duration, keep func(record.Incident) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flush()
	return errors.Join(w.logs.Search(record.Span{From: now, To: now}, nil), w.deliver(record.Never, keep))
}

// deliver passes the complete matches to keep. w.mu must be held.
func (w *logWatch) deliver(now time.Duration, keep func(record.Incident) error) (err error) {
	found := w.logs.Take(now)
	for _, incident := range found {
		err = errors.Join(err, keep(incident))
	}
	if len(found) > 0 && err == nil {
		err = w.logs.Save()
	}
	return err
}

// searchLogs searches the logs now. Remote ones are searched in the background.
func (l *loop) searchLogs() {
	switch now, injecting := l.world.Now(), l.injector.injections(); {
	case l.logs == nil || l.timeline.End > 0:
	case l.logs.remote == nil:
		l.logs.searched = now
		l.logs.flush()
		_ = l.logs.logs.Search(record.Span{From: now, To: now}, injecting) // the final search reports a lasting error
	case l.logs.fetches > 0:
		l.logs.fetches = 2
	default:
		l.logs.fetches = 1
		l.world.Inject(logsLane, func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
			l.logs.fetch(ctx, l.world.Now, injecting)
			return nil
		}, func(Injected) {
			again := l.logs.fetches > 1
			if l.logs.fetches = 0; again {
				l.searchLogs()
			}
		})
	}
}

// pollLogs searches local logs if that is due, and records the matches.
func (l *loop) pollLogs() {
	if l.logs == nil || !l.logs.mu.TryLock() {
		return
	}
	defer l.logs.mu.Unlock()
	switch now := l.world.Now(); {
	case now < l.logs.searched+searchInterval:
	case l.logs.remote == nil:
		l.searchLogs()
	case l.logs.fetches == 0: // a fetch that ends an excuse must be the first to see the lines before it
		_ = l.logs.logs.SearchFurther(record.Span{From: l.logs.searched - copyDelay, To: now}, l.injector.injections())
		l.logs.searched = now
	}
	if err := l.logs.deliver(l.world.Now(), l.recorder.Incident); err != nil {
		l.problem("An incident could not be recorded: %v.", err)
	}
}

// injecting implements faultListener.
func (l *loop) injecting(f nemesis.Fault) (prepare func(context.Context)) {
	now, injecting, effect := l.world.Now(), l.injector.injections(), f.Declared()
	switch {
	case l.logs == nil:
	case l.logs.remote == nil:
		l.searchLogs()
	case excuses.BreaksDisk(effect) || effect.Files == "" || f.UsesCrashPoints: // which may fail a call
		return func(ctx context.Context) { l.logs.fetch(ctx, func() time.Duration { return now }, injecting) }
	}
	return func(context.Context) {}
}

// recordUnreadLogs makes the cluster record the log files that it could not follow, if their lines matter.
func (r *running) recordUnreadLogs(ctx context.Context) {
	if c, ok := r.cluster.(interface{ RecordUnreadLogs(context.Context) }); ok && r.userDeclaresBroken() {
		c.RecordUnreadLogs(ctx)
	}
}

// finishLogs records the remaining matches in the collected logs, and returns their number.
func (r *running) finishLogs() (n int) {
	if r.logs == nil {
		return 0
	}
	if r.cluster != nil && r.cluster.Environment() != "memory" { // its nodes have neither processes nor log files
		r.info.Scope.Note(nodelog.Gaps(os.DirFS(r.logs.dir))...)
		if r.userDeclaresBroken() {
			r.info.Scope.Note(nodelog.Unflushed)
		}
	}
	if c, ok := r.cluster.(interface{ Unseen() []string }); ok {
		r.info.Scope.Note(c.Unseen()...)
	}
	if c, ok := r.cluster.(interface{ ProjectFiles() []string }); ok {
		const listed = 8
		paths := slices.Compact(slices.Sorted(slices.Values(c.ProjectFiles())))
		r.info.ProjectFiles = paths[:min(len(paths), listed)]
	}
	r.info.OwnMounts = r.cluster != nil && r.System.Traits().Attached == nil &&
		slices.Contains([]string{"netns", "hosts", "docker"}, r.cluster.Environment())
	if c, ok := r.cluster.(interface{ AddedVolumes() []string }); ok {
		r.info.AddedVolumes = c.AddedVolumes()
	}
	if r.unwatchedAlone() {
		record.AddNotes(&r.info.Scope, record.NoteDetail, writewatch.Alone)
	}
	var now time.Duration
	if !r.clock.IsZero() {
		now = time.Since(r.clock)
	}
	if err := r.logs.finish(now, func(i record.Incident) error { n++; return r.Incident(i) }); err != nil {
		r.problem("The nodes' logs could not be searched: %v.", err)
	}
	return n
}

// unwatchedAlone reports whether the run follows the default schedule in one cluster, whose writes are not watched.
func (r *running) unwatchedAlone() bool {
	s, ok := r.System.(interface{ MayWatchWrites(binary string) bool })
	return ok && r.Options.Adaptive && r.Team.Claim == nil && r.cluster != nil && r.cluster.Environment() == "netns" &&
		!s.MayWatchWrites(r.Options.Binary)
}

// userDeclaresBroken reports whether a system file or a Server has `broken` messages. Built-in systems flush theirs.
func (r *running) userDeclaresBroken() bool {
	switch r.System.(type) {
	case systems.Scripted, *systems.Server:
		return len(r.info.Check.Processes.Patterns.Broken) > len(systems.CommonExitPatterns().Broken)
	}
	return false
}
