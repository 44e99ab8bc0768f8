package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"path/filepath"
	"strings"

	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/disk"
)

// dataDirs returns the directories that hold the node's data. A third-party image may declare its own volumes.
func (n *node) dataDirs(ctx context.Context) ([]string, error) {
	if !n.cluster.foreign() {
		return []string{dataDir}, nil
	}
	found, err := inspect(ctx, n.engine, n.id)
	var places []string
	for _, m := range found.Mounts {
		places = append(places, m.Destination)
	}
	return places, err
}

// eachFile calls do for each of the node's data files. Names are relative to dataDir or, in a third-party image, to the
// root.
func (n *node) eachFile(ctx context.Context, do func(name string, content io.Reader) error) error {
	places, err := n.dataDirs(ctx)
	for _, place := range places {
		err = errors.Join(err, stream(ctx, n.engine, n.id, place, func(archive io.Reader) error {
			return disk.EachFile(archive, func(name string, content io.Reader) error {
				if name = stripTopDirectory(name); n.cluster.foreign() {
					name = path.Join(place[1:], name)
				}
				return do(name, content)
			})
		}))
	}
	return err
}

// Files implements nodes.Host.
func (n *node) Files(ctx context.Context) (map[string][]byte, error) {
	files := map[string][]byte{}
	var data dataReader
	return files, n.eachFile(ctx, func(name string, content io.Reader) (err error) {
		files[name], err = data.read(content)
		return err
	})
}

// Sizes implements nodes.Host.
func (n *node) Sizes(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, n.eachFile(ctx, func(name string, content io.Reader) (err error) {
		sizes[name], err = io.Copy(io.Discard, content)
		return err
	})
}

// File implements nodes.Host.
func (n *node) File(ctx context.Context, file string) (content []byte, err error) {
	var data dataReader
	err = stream(ctx, n.engine, n.id, n.dataPath(file), func(archive io.Reader) error {
		return disk.EachFile(archive, func(_ string, its io.Reader) (err error) {
			content, err = data.read(its)
			return err
		})
	})
	return content, err
}

// dataPath returns the absolute path of a data file in the container.
func (n *node) dataPath(file string) string {
	if n.cluster.foreign() {
		return "/" + file
	}
	return path.Join(dataDir, file)
}

// Overwrite implements nodes.Host. The file keeps its owner and mode.
func (n *node) Overwrite(ctx context.Context, file string, content []byte) error {
	var changed bytes.Buffer
	at := n.dataPath(file)
	if err := stream(ctx, n.engine, n.id, at, func(archive io.Reader) error {
		header, err := tar.NewReader(archive).Next()
		if err != nil {
			return err
		}
		header.Size = int64(len(content))
		w := tar.NewWriter(&changed)
		err = w.WriteHeader(header)
		if err == nil {
			_, err = w.Write(content)
		}
		return errors.Join(err, w.Close())
	}); err != nil {
		return err
	}
	return n.unpack(ctx, path.Dir(at), changed.Bytes())
}

// unpack extracts a tar archive into a directory of the container.
func (n *node) unpack(ctx context.Context, dir string, archive []byte) error {
	_, err := n.engine.CopyToContainer(ctx, n.id, client.CopyToContainerOptions{DestinationPath: dir,
		Content: bytes.NewReader(archive)})
	return err
}

// Copy implements nodes.Host.
func (n *node) Copy(ctx context.Context) error {
	places, err := n.dataDirs(ctx)
	n.copied = map[string][]byte{}
	var data dataReader
	for _, place := range places {
		err = errors.Join(err, stream(ctx, n.engine, n.id, place+"/.", func(archive io.Reader) (err error) {
			n.copied[place], err = data.read(archive)
			return err
		}))
	}
	if err != nil {
		n.copied = nil // PutBack must not restore a partial copy
	}
	return err
}

// PutBack implements nodes.Host. Like SetBack, it replaces the container.
func (n *node) PutBack(ctx context.Context) error {
	if n.copied == nil {
		return errors.New("no copy of the disk was saved")
	}
	if err := n.recreateEmpty(ctx); err != nil {
		return err
	}
	for place, archive := range n.copied {
		if err := n.unpack(ctx, place, archive); err != nil {
			return err
		}
	}
	n.copied = nil
	return nil
}

// SetBack implements nodes.Host. Files cannot be deleted from a stopped container, so the node gets a new container
// with a new volume.
func (n *node) SetBack(ctx context.Context, files map[string][]byte) error {
	if err := n.recreateEmpty(ctx); err != nil || len(files) == 0 { // a third-party image has no dataDir
		return err
	}
	return upload(ctx, n.engine, n.id, dataDir, files)
}

// recreateEmpty replaces the node's container with one that has an empty disk.
func (n *node) recreateEmpty(ctx context.Context) error {
	if err := n.Leave(ctx, true); err != nil {
		return err
	}
	l := n.cluster.LaunchOf(n.node)
	p, err := n.process(ctx, l)
	if err != nil {
		return err
	}
	return n.makeEmpty(ctx, l, p)
}

// recreate replaces the node's container with one for its current launch parameters. The volumes and their data are
// kept.
func (n *node) recreate(ctx context.Context, l cluster.Launch, p cluster.Process) error {
	if err := n.Collect(ctx, filepath.Join(l.Dir, "nodes", n.node), false); err != nil {
		return err
	}
	before := n.id
	if err := n.make(ctx, l, p, before); err != nil {
		return err
	}
	_, err := n.engine.ContainerRemove(ctx, before, client.ContainerRemoveOptions{})
	return err
}

// imageOf returns the tag of a program's image, which it builds on first use.
func (c *containers) imageOf(ctx context.Context, program string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tag := c.images[program]; tag != "" {
		return tag, nil
	}
	image, err := imageOfNode(program, c.architecture)
	if err != nil {
		return "", err
	}
	tag, err := image.ensure(ctx, c.client, c.Progress)
	if err != nil {
		return "", err
	}
	c.images[program] = tag
	return tag, nil
}

// Runs implements nodes.Host. For an image that coup built, it returns the program's digest from the image's label,
// which is reliable because the root file system is read-only. Otherwise it returns the image ID.
func (n *node) Runs(ctx context.Context) (digest string, err error) {
	found, err := inspect(ctx, n.engine, n.id)
	if err != nil {
		return "", err
	}
	if !found.State.Running {
		return "", errors.New("it is not running")
	}
	return cmp.Or(found.Config.Labels[labelProgram], strings.TrimPrefix(found.Image, "sha256:")), nil
}
