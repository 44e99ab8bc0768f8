package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/internal/process"
)

// logs copies a container's standard output and standard error to w.
func logs(ctx context.Context, c *client.Client, container string, o client.ContainerLogsOptions, w io.Writer) error {
	o.ShowStdout, o.ShowStderr = true, true
	written, err := c.ContainerLogs(ctx, container, o)
	if err != nil {
		return err
	}
	defer written.Close()
	_, err = stdcopy.StdCopy(w, w, written)
	return err
}

// keepLog saves a container's log to a file. If since is not zero, it omits earlier output.
func (b *instance) keepLog(ctx context.Context, file string, since time.Time) error {
	if b.life != nil && b.life.logs != nil {
		b.life.logs.Flush(true)
	}
	o := client.ContainerLogsOptions{Tail: "all"}
	since = b.copied.begin(file, since)
	if !since.IsZero() {
		o.Since = strconv.FormatInt(since.Unix(), 10)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	// A failed read must not destroy the log that was saved before.
	log, err := os.Create(file + ".partial")
	if err != nil {
		return err
	}
	defer os.Remove(log.Name())
	err = logs(ctx, b.engine, b.id, o, log)
	// Some log drivers forward or discard the log, and cannot read it back.
	if err != nil && strings.Contains(err.Error(), "does not support reading") {
		_, err = fmt.Fprintf(log, "%s%v\n", cluster.UnreadableLog, err)
	}
	if err = errors.Join(err, log.Close()); err != nil {
		return err
	}
	b.copied.finish(log.Name(), file)
	return os.Rename(log.Name(), file)
}

// A logCopy describes the latest copy of a container's log. A soak copies the log after each window, and shortens
// a long copy. Later copies then omit the old lines too, so that they do not take longer and longer.
type logCopy struct {
	file      string
	size      int64
	at, since time.Time
}

// logOverlap is how much of a shortened copy the next one repeats.
const logOverlap = 10 * time.Minute

// begin returns the time from which to copy the log, which is since at the earliest.
func (c *logCopy) begin(file string, since time.Time) time.Time {
	if info, err := os.Stat(file); err == nil && file == c.file && info.Size() < c.size {
		c.since = c.at.Add(-logOverlap)
	}
	if c.since.After(since) {
		return c.since
	}
	return since
}

// finish notes that the file written is about to become the given file.
func (c *logCopy) finish(written, file string) {
	if info, err := os.Stat(written); err == nil {
		c.file, c.size, c.at = file, info.Size(), time.Now()
	}
}

// lastLines returns the last lines that a container logged since a Unix time in seconds. They are enough for the stack
// traces of many threads. It ignores read errors.
func lastLines(ctx context.Context, c *client.Client, container string, since int64) []string {
	text := process.Tail{Size: process.MaxOutput}
	_ = logs(ctx, c, container, client.ContainerLogsOptions{Tail: "20000", Since: strconv.FormatInt(since, 10)}, &text)
	return strings.Split(strings.TrimSpace(text.String()), "\n")
}

// download copies a directory out of a container.
func download(ctx context.Context, c *client.Client, container, source, target string) error {
	return stream(ctx, c, container, source, func(archive io.Reader) error {
		return disk.Unpack(archive, target, stripTopDirectory)
	})
}

// maxData is how much of a node's data one operation may read into memory, in bytes.
const maxData int64 = 4 << 30

// A dataReader reads files or archives from a container, up to maxData in total.
type dataReader struct{ used int64 }

func (d *dataReader) read(r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, maxData-d.used+1))
	if d.used += int64(len(content)); d.used > maxData {
		return nil, fmt.Errorf("the node's data exceeds the limit of %d GiB for a copy from a container", maxData>>30)
	}
	return content, err
}

// stripTopDirectory strips the first element from a path in the archive of a directory, where every path begins with
// the directory's name.
func stripTopDirectory(name string) string {
	_, name, _ = strings.Cut(strings.TrimPrefix(path.Clean(name), "/"), "/")
	return name
}

// stream passes a tar archive of a container's directory or file to unpack.
func stream(ctx context.Context, c *client.Client, container, source string, unpack func(io.Reader) error) error {
	packed, err := c.CopyFromContainer(ctx, container, client.CopyFromContainerOptions{SourcePath: source})
	if err != nil {
		return err
	}
	err = unpack(packed.Content)
	// Drain the response, so that the daemon can send the padding after the end of the archive.
	_, drained := io.Copy(io.Discard, packed.Content)
	return errors.Join(err, drained, packed.Content.Close())
}

// upload copies files into a directory of a container, replacing existing ones. The container need not be running. It
// also creates the directories in open, which are world-writable.
func upload(ctx context.Context, c *client.Client, container, target string, files map[string][]byte,
	open ...string) error {
	var all []file
	for _, dir := range open {
		all = append(all, file{dir + "/", 0o1777, nil})
	}
	made := map[string]bool{".": true}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if dir := path.Dir(name); !made[dir] {
			made[dir] = true
			all = append(all, file{dir + "/", 0o755, nil})
		}
		all = append(all, file{name, 0o644, files[name]})
	}
	archive, err := pack(all...)
	if err == nil {
		_, err = c.CopyToContainer(ctx, container, client.CopyToContainerOptions{DestinationPath: target,
			Content: bytes.NewReader(archive)})
	}
	return err
}
