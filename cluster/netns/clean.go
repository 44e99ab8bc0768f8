//go:build linux

package netns

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
)

// Clean removes the files that dead runs left behind and returns their paths. If dryRun is set, it only returns them.
// Only directories can be left, because processes and networks end with their owner.
func Clean(ctx context.Context, dryRun bool) (removed []string, err error) {
	found, err := fs.Glob(os.DirFS(os.TempDir()), tempPrefix+"*")
	if err != nil {
		return nil, err
	}
	for _, name := range found {
		dir := filepath.Join(os.TempDir(), name)
		if ctx.Err() != nil {
			return removed, ctx.Err()
		}
		o, err := ownerOf(dir)
		if err != nil || o.Alive() {
			continue
		}
		if !dryRun {
			if err := os.RemoveAll(dir); err != nil {
				return removed, err
			}
		}
		removed = append(removed, dir)
	}
	return removed, nil
}
