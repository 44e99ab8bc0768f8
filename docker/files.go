package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"coup/cluster/disk"
)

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

// uploadEntries creates directories, links and empty files in a container. Their names are relative to its root. A link
// replaces a directory.
func uploadEntries(ctx context.Context, c *client.Client, container string, entries []*tar.Header) error {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, header := range entries {
		if err := w.WriteHeader(header); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	_, err := c.CopyToContainer(ctx, container, client.CopyToContainerOptions{DestinationPath: "/", Content: &archive,
		AllowOverwriteDirWithFile: true})
	return err
}
