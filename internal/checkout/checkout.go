// Package checkout identifies the state of a git working tree.
package checkout

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Commit returns the abbreviated git commit of the working tree that contains dir, or "" if there is none. If tracked
// files have uncommitted changes, a plus sign and a digest of those follow. Changes below the directory output are
// ignored.
func Commit(dir, output string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	git := func(arguments ...string) *exec.Cmd {
		return exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.fsmonitor=false"}, arguments...)...)
	}
	text, err := git("rev-parse", "HEAD", "--show-toplevel").Output()
	commit, root, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	const length = 12
	if err != nil || len(commit) < length {
		return ""
	}
	diff := git("diff-index", "--patch", "--full-index", "--submodule=diff", "HEAD", "--", ":/")
	if inside := within(root, output); inside != "" {
		diff.Args = append(diff.Args, ":(top,literal,exclude)"+inside)
	}
	changes := sha256.New()
	none := changes.Sum(nil)
	diff.Stdout = changes
	if diff.Run() != nil {
		return ""
	}
	if bytes.Equal(changes.Sum(nil), none) {
		return commit[:length]
	}
	return fmt.Sprintf("%s+%.4x", commit[:length], changes.Sum(nil))
}

// within returns the path of an existing directory relative to root, or "" if it is not below root.
func within(root, dir string) string {
	dir, _ = filepath.Abs(dir) // Rel rejects the empty result of an error
	dir, _ = filepath.EvalSymlinks(dir)
	relative, err := filepath.Rel(root, dir)
	if err != nil || relative == "." || !filepath.IsLocal(relative) {
		return ""
	}
	return filepath.ToSlash(relative)
}
