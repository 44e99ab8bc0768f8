// Package checkout identifies the state of a git working tree.
package checkout

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Commit returns the abbreviated git commit of the working tree that contains dir, or "" if there is none. If tracked
// files have uncommitted changes, a plus sign and a digest of those follow. Changes below the directory output are
// ignored. It returns an error if there is a working tree, but git refuses it, as it does for one of another user.
func Commit(dir, output string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	text, err := git(ctx, dir, "rev-parse", "HEAD", "--show-toplevel").Output()
	commit, root, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	const length = 12
	if err != nil || len(commit) < length {
		return "", refusal(err)
	}
	diff := git(ctx, dir, "diff-index", "--patch", "--full-index", "--submodule=diff", "HEAD", "--", ":/")
	if inside := within(root, output); inside != "" {
		diff.Args = append(diff.Args, ":(top,literal,exclude)"+inside)
	}
	changes := sha256.New()
	none := changes.Sum(nil)
	diff.Stdout = changes
	if err := diff.Run(); err != nil {
		return "", fmt.Errorf("git diff-index: %w", err)
	}
	if bytes.Equal(changes.Sum(nil), none) {
		return commit[:length], nil
	}
	return fmt.Sprintf("%s+%.4x", commit[:length], changes.Sum(nil)), nil
}

// redirections are the variables with which a git hook would make git read another repository than the one of dir.
var redirections = []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR"}

func git(ctx context.Context, dir string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.fsmonitor=false"}, arguments...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(redirections, name)
	})
	return cmd
}

// refusal returns git's message if git failed because it does not trust the repository, and otherwise nil.
func refusal(err error) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || !bytes.Contains(exit.Stderr, []byte("safe.directory")) {
		return nil
	}
	return errors.New(strings.Join(strings.Fields(string(exit.Stderr)), " "))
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
