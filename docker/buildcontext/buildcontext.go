// Package buildcontext identifies the content of a Docker build context, and keeps coup's results out of it.
//
// An image's ID cannot identify a build, because it depends on the times of the build and of its files.
package buildcontext

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/cluster/buildlog"
)

// Label is the label by which `coup clean --images` finds an image.
const Label = "coup.image"

// Tag returns the name of the image whose input has a digest. It never replaces an image of the user.
func Tag(digest string) string { return fmt.Sprintf("coup/build:%.16s", digest) }

// Patterns select paths. Exclusions reports whether one of them takes back what another has selected.
type Patterns interface {
	MatchesOrParentMatches(path string) (bool, error)
	Exclusions() bool
}

// A Compiler parses patterns in the syntax of .dockerignore. With nil, all files count as input of a build.
type Compiler func(text string) (Patterns, error)

type noPatterns struct{}

func (noPatterns) MatchesOrParentMatches(string) (bool, error) { return false, nil }
func (noPatterns) Exclusions() bool                            { return false }

// A Context is the input of one build.
type Context struct {
	Digest string // of the Dockerfile, and of the files that it can read
	Recipe string // the text of the Dockerfile

	dir     string
	files   []string // the entries that the builder gets, relative to dir and parents first
	results []string // the results directories that the builder would get too

	readAgain func(context.Context) (*Context, error)
}

// Read examines the context in dir. dockerfile is an absolute path, or "" if the caller has the recipe.
func Read(ctx context.Context, compile Compiler, dir, dockerfile, recipe string) (c *Context, err error) {
	if dockerfile != "" {
		text, err := os.ReadFile(dockerfile)
		if err != nil {
			return nil, err
		}
		recipe = string(text)
	}
	addSecrets(recipe)
	ignored, err := readIgnored(compile, dir, dockerfile)
	if err != nil {
		return nil, err
	}
	c = &Context{Recipe: recipe}
	c.readAgain = func(ctx context.Context) (*Context, error) { return Read(ctx, compile, dir, dockerfile, recipe) }
	if c.dir, err = filepath.EvalSymlinks(dir); err != nil {
		return nil, err
	}
	copies := copiedBy(compile, recipe)
	var linked bool // the Dockerfile may read any file through a symbolic link
	var unread []string
	digest := sha256.New()
	fmt.Fprintf(digest, "%q\n", recipe)
	err = filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		name, _ := filepath.Rel(c.dir, path)
		skip, _ := ignored.MatchesOrParentMatches(name)
		needed := !skip && copies(name)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && needed && !errors.Is(err, fs.ErrNotExist):
			return err
		case err != nil || name == ".":
			return nil
		case entry.IsDir() && IsResults(ctx, path):
			if !skip {
				c.results = append(c.results, path)
			}
			return fs.SkipDir
		case skip && entry.IsDir() && !ignored.Exclusions():
			return fs.SkipDir
		case skip:
			return nil
		}
		c.files = append(c.files, name)
		linked = linked || entry.Type()&fs.ModeSymlink != 0 && (needed || strings.Contains(recipe, entry.Name()))
		if !needed {
			unread = append(unread, name)
			return nil
		}
		return Describe(digest, path, name)
	})
	if linked {
		for _, name := range unread {
			_ = Describe(digest, filepath.Join(c.dir, name), name) // the builder fails if it needs an unreadable file
		}
	}
	for _, path := range []string{filepath.Join(dir, ".dockerignore"), dockerfile, dockerfile + ".dockerignore"} {
		if name, _ := filepath.Rel(dir, path); filepath.IsLocal(name) && !slices.Contains(c.files, name) {
			c.files = append(c.files, name) // the builder needs these even if they are ignored
		}
	}
	c.Digest = fmt.Sprintf("%x", digest.Sum(nil))
	return c, err
}

// readIgnored returns the patterns of .dockerignore. It returns none if the Dockerfile has a file of its own, because
// the builder then decides which of the two applies.
func readIgnored(compile Compiler, dir, dockerfile string) (Patterns, error) {
	if _, err := os.Stat(dockerfile + ".dockerignore"); err == nil && dockerfile != "" || compile == nil {
		return noPatterns{}, nil
	}
	text, err := os.ReadFile(filepath.Join(dir, ".dockerignore"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	patterns, err := compile(string(text))
	if err != nil {
		return nil, fmt.Errorf(".dockerignore: %w", err)
	}
	return patterns, nil
}

// IsResults reports whether a directory holds the results of this run, or of an earlier one.
func IsResults(ctx context.Context, dir string) bool {
	for _, sign := range []string{"runs/latest/run.json", "runs/latest/batch.json", "failed-before.json"} {
		if _, err := os.Stat(filepath.Join(dir, sign)); err == nil {
			return true
		}
	}
	info, err := os.Stat(dir)
	return err == nil && slices.ContainsFunc(buildlog.Results(ctx), func(results string) bool {
		other, err := os.Stat(results)
		return err == nil && os.SameFile(info, other)
	})
}

// Describe writes the name and the content of a file or link to a digest. It omits whatever differs between two clones
// of one commit: times, owners, the umask, empty directories, and the caches of git and Python.
func Describe(digest io.Writer, path, name string) error {
	name = filepath.ToSlash(name)
	if parts := strings.Split(name, "/"); slices.Contains(parts, ".git") || slices.Contains(parts, "__pycache__") {
		return nil
	}
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(path)
		fmt.Fprintf(digest, "%q -> %q\n", name, target)
		return err
	case !info.Mode().IsRegular():
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	fmt.Fprintf(digest, "%q %t %d\n", name, info.Mode()&0o100 != 0, info.Size())
	_, err = io.Copy(digest, file)
	return err
}
