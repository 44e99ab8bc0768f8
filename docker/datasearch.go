package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/internal/process"
)

// dataLayouts holds the results of findData, by image and settings.
var dataLayouts struct {
	sync.Mutex
	found map[string]dataLayout
}

// nodeAddress matches what differs between the settings of two clusters of one system.
var nodeAddress = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`)

// findData sets c.layout if neither the image nor the system says where the nodes keep their data. To find that out, it
// starts a temporary cluster once in a process.
func (c *containers) findData(ctx context.Context) error {
	if !c.foreign() || !c.Options.LoseUnsynced || c.disks == nil || c.All()[0].Host.helper.Load().pid == 0 {
		return nil
	}
	p, err := c.Options.Software.Process(c.LaunchOf(c.All()[0].ID))
	if err != nil {
		return nil // the start reports it
	}
	image, err := c.client.ImageInspect(ctx, p.Image)
	settings := fmt.Sprintf("%q %q %q", p.Arguments, slices.Sorted(slices.Values(p.Environment)), p.Files)
	if err != nil || image.Config != nil && len(image.Config.Volumes) > 0 || strings.Contains(settings, foreignData) {
		return nil // the start reports a missing image, too
	}
	key := image.ID + p.User + nodeAddress.ReplaceAllString(settings, "")
	dataLayouts.Lock()
	defer dataLayouts.Unlock()
	layout, known := dataLayouts.found[key]
	if !known {
		c.Progress("finding out where the nodes keep their data")
		if layout, err = c.observeData(ctx); err != nil {
			return fmt.Errorf("docker: find the nodes' data: %w", err)
		}
		if dataLayouts.found == nil {
			dataLayouts.found = map[string]dataLayout{}
		}
		dataLayouts.found[key] = layout
	}
	if c.layout = layout; len(layout.volumes) > 0 {
		c.Progress("the nodes get volumes for their data at %s", layout)
	}
	return nil
}

// observeData starts a cluster like c on plain disks, and returns a layout for the files that its nodes create.
func (c *containers) observeData(ctx context.Context) (layout dataLayout, err error) {
	o := c.Options
	o.Run += "-data"
	o.PlainDisks, o.LoseUnsynced = true, false
	o.Progress = nil
	if o.Dir, err = os.MkdirTemp("", "coup-data-"); err != nil {
		return layout, err
	}
	defer os.RemoveAll(o.Dir)
	started, err := c.environment.Start(ctx, o)
	if err != nil {
		return layout, ctx.Err() // the real start fails too, and keeps the logs
	}
	defer func() { err = errors.Join(err, started.Close(ctx)) }()
	all := started.(*containers).All()
	awaitPorts(ctx, all, o.Software.Traits())
	// A node may open its files only after its port.
	var views []containerView
	for try := 0; try < 3 && len(layout.volumes) == 0; try++ {
		if err := process.Sleep(ctx, time.Second); err != nil {
			return layout, err
		}
		views = nil
		for _, n := range all {
			view, err := n.Host.view(ctx)
			if err != nil {
				return layout, err
			}
			views = append(views, view)
		}
		layout = layoutOf(views, containerView.dirsInUse)
	}
	if len(layout.volumes) == 0 {
		layout = layoutOf(views, containerView.likelyDirs)
	}
	return layout, nil
}

// AddedVolumes returns the directories of the nodes' image that have become volumes.
func (c *containers) AddedVolumes() []string { return slices.Sorted(maps.Keys(c.layout.volumes)) }

// awaitPorts waits until each node accepts connections or has exited, for as long as a start may take.
func awaitPorts(ctx context.Context, all []*nodes.Node[*node], t cluster.Traits) {
	ctx, cancel := context.WithTimeout(ctx, max(startBound, t.Start))
	defer cancel()
	for _, n := range all {
		address := net.JoinHostPort(n.Host.Reached().Address, strconv.Itoa(t.ServingPort()))
		for n.Host.life != nil && !n.Host.over() && !slices.Contains(t.Witnesses, n.ID) {
			if connection, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
				_ = connection.Close()
				break
			}
			if process.Sleep(ctx, 100*time.Millisecond) != nil {
				return
			}
		}
	}
}

// view returns what a container has done to its file system. It is empty unless the container runs on this machine.
func (b *instance) view(ctx context.Context) (v containerView, err error) {
	if b.life == nil || b.life.pid == 0 || b.over() {
		return v, nil
	}
	found, err := inspect(ctx, b.engine, b.id)
	if err != nil {
		return v, err
	}
	v = containerView{root: fmt.Sprintf("/proc/%d/root", b.life.pid), added: map[string]bool{},
		workDir: path.Clean(cmp.Or(found.Config.WorkingDir, "/"))}
	for _, dir := range processDirs(b.life.pid) {
		descriptors, _ := filepath.Glob(dir + "/fd/*") // the pattern is valid
		for _, descriptor := range descriptors {
			file, _ := os.Readlink(descriptor) // it may have been closed
			if info, err := os.Stat(descriptor); err == nil && info.Mode().IsRegular() {
				v.open = append(v.open, file)
			}
		}
	}
	diff, err := b.engine.ContainerDiff(ctx, b.id, client.ContainerDiffOptions{})
	for _, change := range diff.Changes {
		v.added[change.Path] = change.Kind == container.ChangeAdd // a modified path has an entry too
	}
	return v, err
}
