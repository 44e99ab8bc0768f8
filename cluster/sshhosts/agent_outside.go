//go:build linux

package sshhosts

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/cluster/stray"
)

// ProjectFiles returns the machine's files of which the node has changed its own version.
func (a *agent) ProjectFiles(context.Context) ([]string, error) {
	if project := a.project.Load(); project != nil {
		return slices.DeleteFunc(project.Changed(), stray.Incidental), nil
	}
	return nil, nil
}

// StrayFiles implements stray.Cluster for the node. All times are on coup's clock, which shows now.
func (a *agent) StrayFiles(_ context.Context, since, now time.Time) ([]stray.Change, error) {
	ahead := time.Since(now)
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.ours.Load()
	if n == nil {
		return nil, nil
	}
	files := slices.DeleteFunc(n.StrayFiles(), func(f stray.File) bool {
		return strings.HasPrefix(f.Path, filepath.Join(a.directory, keptDir)+"/")
	})
	changes := stray.Changed(files, since.Add(ahead))
	for i, c := range changes {
		if !c.Accessed.IsZero() {
			changes[i].Accessed = c.Accessed.Add(-ahead)
		}
	}
	return changes, nil
}
