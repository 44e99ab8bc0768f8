package docker

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/docker/buildcontext"
	"coup/docker/compose"
)

// The limits on all writable bind mounts of a Compose project together.
const (
	maxCopiedBytes = 1 << 30
	maxCopiedFiles = 200_000
)

const copyAdvice = "mount it read-only, or set `data` in the system file to the directory in the containers that " +
	"should start empty"

// copyBindMounts copies files of the user into volumes of the run, and notes their places in to. Unlike a directory, a
// volume can be removed whoever owns its files, and also after the run was killed.
func (a *attached) copyBindMounts(ctx context.Context, copies []compose.Copy, to *compose.Target) error {
	if len(copies) == 0 {
		return nil
	}
	entries, err := listCopies(ctx, copies)
	if err != nil {
		return err
	}
	const target = "/copies"
	name := a.project + "-mounts"
	mounts := []mount.Mount{{Type: mount.TypeVolume, Source: name, Target: target}}
	to.Volumes = map[string]string{}
	for i, c := range copies {
		if c.Own {
			to.Volumes[c.Path] = fmt.Sprint(name, "-", i)
			mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Source: to.Volumes[c.Path],
				Target: target + compose.Place(c.Path)})
		}
	}
	for _, m := range mounts {
		created, err := a.client.VolumeCreate(context.WithoutCancel(ctx), client.VolumeCreateOptions{Name: m.Source,
			Labels: a.labels})
		if err != nil {
			return fmt.Errorf("create a volume: %w", err)
		}
		if m.Source == name {
			to.Copies = created.Volume.Mountpoint
		}
	}
	holder, err := a.create(client.ContainerCreateOptions{Name: name, // it never starts
		Config:     &container.Config{Image: a.agentImage, Labels: a.labels},
		HostConfig: &container.HostConfig{NetworkMode: "none", Mounts: mounts}})
	if err != nil {
		return fmt.Errorf("create a container: %w", err)
	}
	reader, writer := io.Pipe()
	defer reader.Close()
	go func() { writer.CloseWithError(writeCopies(writer, entries)) }()
	_, err = a.client.CopyToContainer(ctx, holder, client.CopyToContainerOptions{DestinationPath: target, Content: reader})
	if err != nil {
		return fmt.Errorf("copy the writable bind mounts: %w", err)
	}
	return nil
}

// copyOwner gives the volume at target in a container the owner and mode of the user's directory that it replaces, if
// that exists.
func (a *attached) copyOwner(ctx context.Context, dir, id, target string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return ignoreMissing(err)
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	header.Name = path.Clean(target)[1:]
	holder, err := a.create(client.ContainerCreateOptions{ // the root of the container itself may be read-only
		Config:     &container.Config{Image: a.agentImage, Labels: a.labels},
		HostConfig: &container.HostConfig{NetworkMode: "none", VolumesFrom: []string{id}}})
	if err != nil {
		return err
	}
	err = uploadEntries(ctx, a.client, holder, []*tar.Header{header})
	_, removal := a.client.ContainerRemove(ctx, holder, client.ContainerRemoveOptions{})
	return errors.Join(err, removal)
}

// A copiedEntry is an entry of the archive of bind mounts.
type copiedEntry struct {
	header *tar.Header
	source string
}

// listCopies returns the entries to copy, with their owners and modes.
func listCopies(ctx context.Context, copies []compose.Copy) (entries []copiedEntry, err error) {
	var size int64
	for _, c := range copies {
		root, err := filepath.EvalSymlinks(c.Path)
		if errors.Is(err, fs.ErrNotExist) { // Docker would create it like this
			header := &tar.Header{Typeflag: tar.TypeDir, Name: compose.Place(c.Path)[1:], Mode: 0o755}
			entries = append(entries, copiedEntry{header: header})
			continue
		}
		visit := func(source string, entry fs.DirEntry, err error) error {
			relative, _ := filepath.Rel(root, source)
			original := filepath.Join(c.Path, relative)
			var header *tar.Header
			if err == nil {
				header, err = headerOf(source, entry)
			}
			if header == nil {
				return ignoreMissing(err) // the user's own server may be running
			}
			if header.Typeflag == tar.TypeSymlink && leadsToCopy(original, copies) {
				// The daemon would follow the copy of the link, and mount the user's own files.
				return fmt.Errorf("another mount goes through its symbolic link %s", relative)
			}
			header.Name = path.Clean(compose.Place(original))[1:]
			separate := slices.ContainsFunc(copies, func(other compose.Copy) bool { return other.Path == original })
			if source == root || !separate {
				entries = append(entries, copiedEntry{header, source})
				size += header.Size
			}
			switch {
			case size > maxCopiedBytes || len(entries) > maxCopiedFiles:
				return fmt.Errorf("the limit is %d GiB in %d files", maxCopiedBytes>>30, maxCopiedFiles)
			case entry.IsDir() && (c.Empty || source != root && (separate || buildcontext.IsResults(ctx, source))):
				return fs.SkipDir
			}
			return ctx.Err()
		}
		if err == nil {
			err = filepath.WalkDir(root, visit)
		}
		if err != nil {
			return nil, fmt.Errorf("copy the writable bind mount %s: %w: %s", c.Path, err, copyAdvice)
		}
	}
	return entries, nil
}

// leadsToCopy reports whether one of the copies lies below a path.
func leadsToCopy(dir string, copies []compose.Copy) bool {
	return slices.ContainsFunc(copies, func(c compose.Copy) bool {
		return strings.HasPrefix(c.Path, dir+string(filepath.Separator))
	})
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// headerOf returns the header of a file, a directory or a link, and nil for anything else.
func headerOf(source string, entry fs.DirEntry) (*tar.Header, error) {
	info, err := entry.Info()
	if err != nil || info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
		return nil, err
	}
	link, _ := os.Readlink(source) // it fails for anything but a link
	return tar.FileInfoHeader(info, link)
}

func writeCopies(w io.Writer, entries []copiedEntry) error {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		if err := e.write(archive); err != nil {
			return fmt.Errorf("%s: %w: %s", e.source, err, copyAdvice)
		}
	}
	return archive.Close()
}

func (e copiedEntry) write(archive *tar.Writer) error {
	if e.header.Typeflag != tar.TypeReg {
		return archive.WriteHeader(e.header)
	}
	file, err := os.Open(e.source)
	if err != nil {
		return ignoreMissing(err)
	}
	defer file.Close()
	if err := archive.WriteHeader(e.header); err != nil {
		return err
	}
	_, err = io.CopyN(archive, file, e.header.Size)
	return err
}
