package file

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"coup/cluster/disk"
	"coup/systems"
)

// builtVariable begins the names of the environment variables in which coup passes its builds on to the coup processes
// that it starts. Those must test the same program, and may have no network to build it with.
const builtVariable = "COUP_BUILT"

// inherited is the environment before this process has added its own builds.
var inherited = os.Environ()

// buildRetention is how long a build is kept after its last use began. It exceeds the length of the longest soak.
const buildRetention = 31 * 24 * time.Hour

// cacheDir returns the directory of systems.Cached.
func cacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "coup"), err
}

func inCache(path string) bool {
	cache, err := cacheDir()
	return err == nil && strings.HasPrefix(path, cache+string(filepath.Separator))
}

// buildLocal builds a program from local source, and returns its path. key identifies the project and the command, and
// build works as for systems.Cached. The path depends on the content, so no later build changes a running test.
func buildLocal(key string, build func(dir string) (name string, err error)) (string, error) {
	variable := strings.Replace(systems.CacheName(builtVariable, key), "-", "_", 1)
	for _, setting := range inherited {
		if path, is := strings.CutPrefix(setting, variable+"="); is {
			return path, nil
		}
	}
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	builds := filepath.Join(cache, key)
	if err := os.MkdirAll(builds, 0o755); err != nil {
		return "", err
	}
	scratch, err := os.MkdirTemp(builds, "new-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(scratch)
	name, err := build(scratch)
	if err != nil {
		return "", err
	}
	digest, err := digestOf(scratch, name)
	if err != nil {
		return "", err
	}
	path, err := systems.Cached(filepath.Join(key, digest, name), func(dir string) (string, error) {
		return name, os.Rename(filepath.Join(scratch, name), filepath.Join(dir, name))
	})
	if err != nil {
		return "", err
	}
	_ = os.Chtimes(filepath.Dir(path), time.Time{}, time.Now())
	removeUnused(builds, digest)
	return path, os.Setenv(variable, path)
}

// digestOf returns a hash of a file or directory in dir.
func digestOf(dir, name string) (string, error) {
	hash := sha256.New()
	err := filepath.WalkDir(filepath.Join(dir, name), func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			content, err = disk.Digest(path)
		}
		fmt.Fprintln(hash, strings.TrimPrefix(path, dir), info.Mode(), content)
		return err
	})
	return fmt.Sprintf("%.12x", hash.Sum(nil)), err
}

// removeUnused removes the old builds of a program, as far as it can.
func removeUnused(builds, current string) {
	entries, _ := os.ReadDir(builds)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && entry.Name() != current && time.Since(info.ModTime()) > buildRetention {
			_ = os.RemoveAll(filepath.Join(builds, entry.Name()))
		}
	}
}
