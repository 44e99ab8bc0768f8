// Package outside describes what nodes have written outside their data directories. Clusters share such files, and
// crash images lack them, so they are evidence that a failure may be coup's own.
package outside

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A Write is a file that a node has changed, or has tried to.
type Write struct {
	Path string `json:"path"`
	// First and Last are the times of its first and last change.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	Gone  bool      `json:"gone,omitempty"` // it does not exist any more
	// Shared means that other clusters see the same file, unlike one in a private /tmp.
	Shared bool        `json:"shared,omitempty"`
	Type   fs.FileMode `json:"type,omitempty"` // 0 for a regular file, and if it is gone
	Use    Use         `json:"use,omitempty"`  // 0 unless a later start was traced
}

// A Use is a set of ways in which a node has used a file that an earlier one had written, or has tried to.
type Use int

// The uses.
const (
	Read     Use = 1 << iota
	LookedUp     // it has learned whether the file exists
	Appended     // it has opened the file for nothing else
	Scratch      // it has overwritten the file, and then used it
	Locked
)

// IsState reports whether what a node recovers may depend on the file. A log or a PID file is no such state.
func (w Write) IsState() bool {
	return filepath.Ext(w.Path) != ".pid" && (w.Use&Read != 0 || w.Type.IsRegular() && w.isProbed())
}

// IsContended reports whether nodes that run at once may keep each other from working through the file.
func (w Write) IsContended() bool {
	return w.Use&(Read|Scratch|Locked) != 0 || !w.Type.IsDir() && w.isProbed()
}

// isProbed reports whether the existence of the file may matter. Loggers look their files up too.
func (w Write) isProbed() bool { return w.Use&(LookedUp|Appended) == LookedUp }

// An Observer is a cluster that can see such writes.
type Observer interface {
	// OutsideWrites returns the writes so far. watched is false if the nodes could not be watched.
	OutsideWrites() (writes []Write, watched bool)
}

type watchKey struct{}

// WithWatch returns a context that makes an Observer which is started with it watch its nodes, even if it runs alone.
// If there are earlier writes, it adopts them and traces their uses, which slows the nodes down.
func WithWatch(ctx context.Context, earlier []Write) context.Context {
	return context.WithValue(ctx, watchKey{}, earlier)
}

// WantsWatch reports whether ctx comes from WithWatch, and returns its writes.
func WantsWatch(ctx context.Context) (earlier []Write, wanted bool) {
	earlier, wanted = ctx.Value(watchKey{}).([]Write)
	return earlier, wanted
}

// maxDirectories bounds the result of Directories.
const maxDirectories = 8

// Directories returns the first few directories of the writes that match.
func Directories(writes []Write, match func(Write) bool) (dirs []string) {
	for _, w := range writes {
		if dir := filepath.Dir(w.Path); match(w) && !slices.Contains(dirs, dir) && len(dirs) < maxDirectories {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// Describe returns a clause that names directories.
func Describe(dirs []string) string {
	return "the system writes to " + strings.Join(dirs, " and ") + ", outside {data}"
}
