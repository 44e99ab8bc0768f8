package crashpoint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"coup/internal/atomicfile"
	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/internal/results/migrate/coverage"
)

// OpenBuild returns the coverage of a system that is stored in a file, which need not exist. build identifies the
// program that is about to run. If the file is damaged or has a later version, OpenBuild renames it, and returns an
// empty Coverage together with an error that says so.
func OpenBuild(path, build string) (*Coverage, error) {
	c := &Coverage{path: path, build: build}
	var err error
	if c.total, err = readRecord(path, build); err != nil {
		err = setAside(path, err)
	}
	c.add(record{})
	return c, err
}

// Import adds the counts in the files that single builds of a system have left beside the coverage file, and leaves
// them unchanged. program is the digest of the current program, which has not changed since a time.
func (c *Coverage) Import(system, program string, since time.Time) (err error) {
	for _, file := range coverage.FilesOfBuilds(filepath.Dir(c.path), system, program, c.build, since) {
		stored, problem := readRecord(file.Path, file.Build)
		if problem == nil {
			c.add(stored)
		}
		err = errors.Join(err, problem)
	}
	return err
}

// Summarize returns the combined coverage in the files of one system, which it leaves unchanged, for the build that ran
// last in the last file.
func Summarize(paths ...string) (Summary, error) {
	var c Coverage
	var all []record
	for _, path := range paths {
		stored, err := readRecord(path, "")
		if err != nil {
			return Summary{}, err
		}
		if all = append(all, stored); len(stored.Builds) > 0 {
			c.build = stored.Builds[len(stored.Builds)-1].ID
		}
	}
	for _, stored := range all {
		c.add(stored)
	}
	return c.Summary(), nil
}

// readRecord reads a coverage file. The record of a missing file has version 0.
func readRecord(path, build string) (r record, err error) {
	text, err := plaintext.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, nil
	} else if err != nil {
		return record{}, err
	}
	var stored record
	if err = coverage.Decode(text, build, &stored); err == nil {
		err = stored.validate()
	}
	if err != nil {
		return record{}, fmt.Errorf("%s: %w", path, err)
	}
	if !stored.Ungrouped {
		return stored, nil
	}
	r.Version = stored.Version
	r.add(stored) // merges its points into classes
	return r, nil
}

func (r record) validate() error {
	numbers := slices.Collect(maps.Values(r.Triggers))
	for _, b := range r.Builds {
		numbers = slices.AppendSeq(numbers, maps.Values(b.Triggers))
	}
	for name, p := range r.Classes {
		if OpOf(name) == "" || len(name) > maxName || strings.ContainsFunc(name, unicode.IsControl) {
			return fmt.Errorf("%.200q is not a crash point", name)
		}
		numbers = slices.AppendSeq(append(numbers, p.Misses, p.LastHit), maps.Values(p.Builds))
		numbers = slices.AppendSeq(slices.AppendSeq(numbers, maps.Values(p.Seen)), maps.Values(p.Hits))
		numbers = slices.AppendSeq(slices.AppendSeq(numbers, maps.Values(p.Images)), maps.Values(p.PartlyChecked))
		for _, s := range p.Situations {
			numbers = slices.AppendSeq(append(numbers, s.Seen), maps.Values(s.Hits))
		}
	}
	if i := slices.IndexFunc(numbers, func(n int) bool { return n < 0 || int64(n) > 1<<50 }); i >= 0 {
		return fmt.Errorf("%d is not a valid count", numbers[i])
	}
	return nil
}

// setAside renames a file that cannot be read because of an error, and adds the new name to that error.
func setAside(path string, cause error) error {
	aside, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".damaged-")
	if err == nil {
		if err = errors.Join(aside.Close(), os.Rename(path, aside.Name())); err != nil {
			_ = os.Remove(aside.Name())
		}
	}
	if err != nil {
		return fmt.Errorf("%w; it could not be renamed: %w", cause, err)
	}
	return fmt.Errorf("%w; it was renamed to %s", cause, filepath.Base(aside.Name()))
}

// Path returns the path of the coverage file, or "" if there is none.
func (c *Coverage) Path() string { return c.path }

// Save adds the counts since the last Save to the file, and loads those that concurrent runs have added. A file that
// has been damaged since it was opened is renamed, and the next Save writes a new one.
func (c *Coverage) Save() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.path == "" {
		return nil
	}
	defer lockDirectory(filepath.Dir(c.path))()
	merged, err := readRecord(c.path, c.build)
	switch {
	case err != nil:
		return setAside(c.path, err)
	case merged.Version == 0:
		merged = c.total
	default:
		merged.add(c.unsaved)
		merged.add(record{Builds: []build{{ID: c.build}}})
	}
	merged.Version = coverage.Version
	text, err := json.MarshalIndent(merged, "", " ")
	if err == nil {
		err = replaceFile(c.path, append(text, '\n'))
	}
	if err == nil {
		c.total, c.unsaved = merged, record{}
	}
	return err
}

// lockDirectory keeps other processes from saving coverage in dir. It gives up if the directory cannot be locked, or
// if a stopped process holds the lock: a lost update only makes the search hit some points again.
func lockDirectory(dir string) (unlock func()) {
	_ = os.MkdirAll(dir, 0o755) // replaceFile reports the error
	file, err := os.Open(dir)
	if err != nil {
		return func() {}
	}
	_ = process.LockWithin(file, 5*time.Second)
	return func() { _ = file.Close() }
}

func replaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.Copy(path, 0o644, bytes.NewReader(content))
}
