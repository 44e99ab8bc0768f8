package docker

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
)

// An actionCopy appends the action log of one container to a file of the run, which is checked while it grows.
type actionCopy struct {
	engine    *client.Client
	container string
	volume    string // the log's directory on this machine; empty if only the daemon can read it
	target    string
	mu        *sync.Mutex // shared by the containers of a node
}

const (
	// actionInterval is the shortest time between two updates.
	actionInterval = 250 * time.Millisecond
	// actionBackoff is how many times as long as an update has taken the next one waits. The daemon sends the whole file
	// each time.
	actionBackoff = 20
)

// actionCopy returns the actionCopy for the node's current container.
func (n *node) actionCopy(ctx context.Context) actionCopy {
	return actionCopy{engine: n.engine, container: n.id, volume: n.localPath(ctx, actionDir), mu: &n.copyingActions,
		target: filepath.Join(n.runDir, "nodes", n.node, actionFile)}
}

// follow updates the copy until the container has exited or ctx is done. Collect reports a lasting error.
func (a actionCopy) follow(ctx context.Context, exited <-chan struct{}) {
	pause := actionInterval
	for running := true; running; {
		select {
		case <-ctx.Done():
			return
		case <-exited:
			running = false
		case <-time.After(pause):
		}
		begun := time.Now()
		_ = a.update(ctx)
		if a.volume == "" {
			pause = max(actionInterval, actionBackoff*time.Since(begun))
		}
	}
}

// update appends the lines that the copy lacks.
func (a actionCopy) update(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	var offset int64
	if info, err := os.Stat(a.target); err == nil {
		offset = info.Size()
	}
	read := a.readLocally
	if a.volume == "" {
		read = a.readThroughDaemon
	}
	err := read(ctx, offset)
	if errors.Is(err, fs.ErrNotExist) || errdefs.IsNotFound(err) { // the node has not created it yet
		return nil
	}
	return err
}

func (a actionCopy) readLocally(_ context.Context, offset int64) error {
	log, err := os.OpenInRoot(a.volume, actionFile)
	if err != nil {
		return err
	}
	defer log.Close()
	if _, err := log.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	return appendLines(a.target, log)
}

func (a actionCopy) readThroughDaemon(ctx context.Context, offset int64) error {
	return stream(ctx, a.engine, a.container, path.Join(actionDir, actionFile), func(archive io.Reader) error {
		log := tar.NewReader(archive)
		if _, err := log.Next(); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, log, offset); err != nil {
			return err
		}
		return appendLines(a.target, log)
	})
}

// appendLines appends the complete lines of r to a file.
func appendLines(name string, r io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	target, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	lines := bufio.NewReader(r)
	out := bufio.NewWriter(target)
	for err == nil {
		var line []byte
		if line, err = lines.ReadBytes('\n'); err == nil {
			_, err = out.Write(line)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return errors.Join(err, out.Flush(), target.Close())
}
