package docker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"coup/cluster/nodelog"
	"coup/internal/process"
)

// A messageFunc receives the messages of a log. at is on the daemon's clock, and zero if the message has no timestamp.
type messageFunc func(at time.Time, text []byte) error

// Write takes one message with its timestamp.
func (f messageFunc) Write(message []byte) (int, error) {
	stamp, text, _ := bytes.Cut(message, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		text = message
	}
	return len(message), f(at, text)
}

// readLog reads a container's standard output and standard error.
func readLog(ctx context.Context, c *client.Client, id string, o client.ContainerLogsOptions, take messageFunc) error {
	o.ShowStdout = true
	o.ShowStderr = true
	o.Timestamps = true
	response, err := c.ContainerLogs(ctx, id, o)
	if err != nil {
		return err
	}
	defer response.Close()
	return splitMessages(response, take)
}

// splitMessages decodes a log with timestamps. That of a container with a terminal has no frames, and so begins with a
// digit.
func splitMessages(log io.Reader, take messageFunc) error {
	reader := bufio.NewReaderSize(log, nodelog.MaxLine)
	first, err := reader.Peek(1)
	if err == nil && first[0] < '0' {
		_, err = stdcopy.StdCopy(take, take, reader)
		return err
	}
	for err == nil || err == bufio.ErrBufferFull {
		var line []byte
		line, err = reader.ReadSlice('\n')
		if len(line) == 0 {
			continue
		}
		if _, err := take.Write(bytes.Replace(line, []byte("\r\n"), []byte("\n"), 1)); err != nil {
			return err
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// lastLines returns the last lines of a container whose log is not followed, such as a helper. It ignores read errors.
func lastLines(ctx context.Context, c *client.Client, id string) []string {
	tail := process.Tail{Size: process.MaxOutput}
	_ = readLog(ctx, c, id, client.ContainerLogsOptions{Tail: "20000"}, func(_ time.Time, text []byte) error {
		_, err := tail.Write(text)
		return err
	})
	return strings.Split(strings.TrimSpace(tail.String()), "\n")
}

const (
	// catchUpTime is how long a follower may make no progress toward the end of a log.
	catchUpTime = 20 * time.Second
	// rotationCheckEvery is how often a follower checks that the daemon has not dropped what it had yet to read.
	rotationCheckEvery = 500 * time.Millisecond
)

// A logFollower copies the log of one container to its node's stream, through all its starts.
type logFollower struct {
	engine          *client.Client
	id, dir, source string
	log             *nodelog.Writer
	wake            chan struct{}
	stop            context.CancelFunc
	lost            sync.Once
	rotates         bool // somebody else has limited the log's size
	// first and last are the Unix times in nanoseconds of the first and the latest message that was copied.
	first, last atomic.Int64
	checked     atomic.Int64 // the value of last at the latest check for a rotation
}

// followLog makes sure that the log of the instance's container is being copied, until ctx is done.
func (b *instance) followLog(ctx context.Context) {
	if b.runDir == "" { // a test of what the daemon can do
		return
	}
	if b.log != nil && b.log.id == b.id {
		b.log.log.SetStart(b.starts + 1)
		b.log.resume()
		return
	}
	if b.log != nil {
		b.log.stop()
	}
	f := &logFollower{engine: b.engine, id: b.id, dir: filepath.Join(b.runDir, "nodes", b.node), source: b.logName,
		wake: make(chan struct{}, 1)}
	var err error
	f.log, err = nodelog.Open(f.dir, f.source, b.starts+1)
	if err != nil {
		f.lose(err)
		return
	}
	ctx, f.stop = context.WithCancel(ctx)
	if !b.logSince.IsZero() {
		f.attach(ctx, b.logSince)
	}
	b.log = f
	go f.run(ctx)
}

// attach skips what a container that coup did not create has logged before a time.
func (f *logFollower) attach(ctx context.Context, since time.Time) {
	latest, _ := f.firstOf(ctx, "1") // the daemon's clock may be behind
	f.last.Store(min(latest, since.Truncate(time.Second).UnixNano()))
	found, err := inspect(ctx, f.engine, f.id)
	if err != nil || found.HostConfig == nil {
		return
	}
	config := found.HostConfig.LogConfig
	f.rotates = config.Config["max-size"] != "" || config.Type == "local"
	go func() {
		for f.rotates && process.Sleep(ctx, rotationCheckEvery) == nil {
			f.checkRotation(ctx)
		}
	}()
}

// run copies the log. The daemon ends it whenever the container stops.
func (f *logFollower) run(ctx context.Context) {
	defer f.log.Close()
	for ctx.Err() == nil {
		o := client.ContainerLogsOptions{Follow: true}
		if last := f.last.Load(); last > 0 {
			o.Since = fmt.Sprintf("%d.%09d", (last+1)/1e9, (last+1)%1e9)
		}
		var retry <-chan time.Time
		switch err := readLog(ctx, f.engine, f.id, o, f.take); {
		case errdefs.IsNotFound(err):
			return
		case isUnreadable(err):
			f.lose(err)
			return
		case err != nil:
			retry = time.After(time.Second)
		}
		select {
		case <-f.wake:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// isUnreadable reports whether an error is that of a log driver that only forwards or discards the log.
func isUnreadable(err error) bool {
	return err != nil && strings.Contains(err.Error(), "does not support reading")
}

func (f *logFollower) take(at time.Time, text []byte) error {
	_, _ = f.log.Write(text) // it records a failure
	if !at.IsZero() {
		f.first.CompareAndSwap(0, at.UnixNano())
		f.last.Store(max(f.last.Load(), at.UnixNano()))
	}
	return nil
}

func (f *logFollower) resume() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *logFollower) lose(why error) { f.lost.Do(func() { nodelog.Lost(f.dir, "%v", why) }) }

// firstOf returns the time of the first among the given number of last messages, or 0 if there is none.
func (f *logFollower) firstOf(ctx context.Context, tail string) (nanos int64, err error) {
	found := errors.New("found")
	err = readLog(ctx, f.engine, f.id, client.ContainerLogsOptions{Tail: tail}, func(at time.Time, _ []byte) error {
		if !at.IsZero() {
			nanos = at.UnixNano()
		}
		return found
	})
	if errors.Is(err, found) {
		return nanos, nil
	}
	return 0, err
}

// checkRotation records a loss if the whole log was replaced since the previous check. The daemon does not report the
// files that a slow follower has missed.
func (f *logFollower) checkRotation(ctx context.Context) {
	last := f.last.Load()
	checked := cmp.Or(f.checked.Swap(last), f.first.Load())
	if !f.rotates || checked == last || f.first.Load() == 0 {
		return
	}
	if oldest, _ := f.firstOf(ctx, "all"); oldest > max(checked, f.first.Load()) {
		f.lose(errors.New("the Docker daemon rotated it faster than coup could follow, so raise max-size or max-file"))
	}
}

// catchUp waits until all that the container has logged so far is copied. f may be nil.
func (f *logFollower) catchUp(ctx context.Context) error {
	if f == nil {
		return nil
	}
	end, err := f.firstOf(ctx, "1")
	if isUnreadable(err) {
		f.lose(err)
		return nil
	} else if err != nil {
		return err
	}
	progressed := time.Now()
	for last := f.last.Load(); last < end; {
		f.resume()
		if err := process.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
		if now := f.last.Load(); now > last {
			last = now
			progressed = time.Now()
		} else if time.Since(progressed) > catchUpTime {
			f.lose(errors.New("the Docker daemon stopped sending it"))
			break
		}
	}
	f.checkRotation(ctx)
	return nil
}

// recent is like nodelog.Recent for a container whose server has exited. f may be nil.
func (f *logFollower) recent(ctx context.Context, since time.Time) (output []string, files [][]string) {
	if f == nil {
		return nil, nil
	}
	_ = f.catchUp(ctx) // the next collection reports a lasting error
	f.log.EndLine()
	return nodelog.Recent(f.dir, f.source, since)
}

// flushLogs completes the container's logs up to now.
func (b *instance) flushLogs(ctx context.Context) error {
	if b.life != nil && b.life.logs != nil {
		b.life.logs.Flush(true)
	}
	return b.log.catchUp(ctx)
}
