package ledger

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/internal/run/rundir"
)

// File is the name of the record in a results directory.
const File = "failed-before.json"

// Variable names the results directory of a batch in the environment of a cell, which has a directory of its own.
const Variable = "COUP_BATCH_RESULTS"

// format is the version of File. Format 1 was a list of the commands that had failed in batches.
const format = 2

// The limits of a record.
const (
	maxEntries       = 500
	maxEntryBytes    = 8 << 20 // of all entries together, as compact JSON
	maxSamples       = 16
	maxBuilds        = 100
	maxSystems       = 200
	maxRounds        = 120
	maxCounted       = 10_000
	maxRunBytes      = 512 << 20
	maxEvidenceBytes = 2 << 30
)

var errDamaged = errors.New("the record of failures is damaged")

// Load reads the record of a results directory. It returns an empty record if there is none, and with an error.
func Load(results string) (*Record, error) {
	r, path := &Record{results: results}, filepath.Join(results, File)
	text, err := plaintext.ReadFile(path)
	if err == nil {
		err = r.decode(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return &Record{results: results}, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

func (r *Record) decode(text []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		return r.decodeCommands(text)
	}
	err := plaintext.RewordJSON(json.Unmarshal(text, r))
	switch {
	case r.Format > format:
		return fmt.Errorf("it has format %d, but this release reads up to %d: upgrade coup", r.Format, format)
	case err != nil:
		return fmt.Errorf("%w: %w", errDamaged, err)
	case r.Format != format || slices.Contains(r.Systems, nil):
		return errDamaged
	}
	for _, e := range r.Entries {
		if e == nil || len(e.Samples) == 0 || !evidenceName.MatchString(e.ID+"-0000") ||
			min(e.Runs, e.Of-e.Runs, e.Reproducer.Hits, e.Reproducer.Misses) < 0 {
			return errDamaged
		}
		if _, err := os.Stat(r.Evidence(e)); err != nil || !evidenceName.MatchString(e.Reproducer.Dir) {
			e.Reproducer.Dir, e.Reproducer.Bytes = "", 0
		}
	}
	return nil
}

// decodeCommands reads format 1.
func (r *Record) decodeCommands(text []byte) error {
	var commands []struct {
		Name, Program string
		Command       []string
		Passed        int
	}
	if err := plaintext.RewordJSON(json.Unmarshal(text, &commands)); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	for _, c := range latest(commands, maxEntries) {
		r.add(&Entry{Samples: []checker.Failure{{Title: c.Name}},
			Reproducer: Reproducer{Command: c.Command, Cell: c.Command, Program: c.Program, Passes: c.Passed}})
	}
	return nil
}

// Update changes the record of a results directory atomically, and waits for other processes that do the same. It sets
// a damaged record aside, applies the change to an empty one, and returns an error that says so.
func Update(results string, change func(*Record)) error {
	held, err := lock(results)
	if err != nil {
		return fmt.Errorf("the record of failures cannot be updated: %w", err)
	}
	defer held.Close()
	path := filepath.Join(results, File)
	r, unread := Load(results)
	if errors.Is(unread, errDamaged) {
		aside, err := os.MkdirTemp(results, "damaged-")
		if err == nil {
			err = os.Rename(path, filepath.Join(aside, File))
		}
		if err != nil {
			return errors.Join(unread, err)
		}
		_ = os.Rename(filepath.Join(results, DirEvidence), filepath.Join(aside, DirEvidence)) // there may be none
		unread = fmt.Errorf("%w; it was moved to %s, and a new one was started", unread, aside)
	} else if unread != nil {
		return unread
	}
	change(r)
	r.Format = format
	r.enforceLimits()
	if err := r.write(path); err != nil {
		return fmt.Errorf("the record of failures cannot be updated: %w", err)
	}
	r.removeUnusedEvidence()
	return unread
}

// write replaces the file at path. The caller holds the lock.
func (r *Record) write(path string) error {
	file, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	if err := errors.Join(rundir.EncodeJSON(file, r), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return os.Rename(file.Name(), path)
}

// lockPatience is enough for another process to copy the largest evidence.
const lockPatience = 2 * time.Minute

func lock(results string) (io.Closer, error) {
	if err := os.MkdirAll(results, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(results, ".failures.lock"), os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(lockPatience); ; time.Sleep(10 * time.Millisecond) {
		if err = process.Lock(file); err == nil {
			return file, nil
		}
		if !process.IsContended(err) || time.Now().After(deadline) {
			return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
		}
	}
}

// enforceLimits drops the least urgent entries and evidence that do not fit.
func (r *Record) enforceLimits() {
	entries, size, evidence := 0, 0, int64(0)
	for _, e := range r.Sorted(time.Time{}) {
		text, _ := json.Marshal(e) // write reports an error
		if entries == maxEntries || size+len(text) > maxEntryBytes {
			r.Remove(e.ID)
			r.Dropped++
			continue
		}
		if p := &e.Reproducer; evidence+p.Bytes > maxEvidenceBytes {
			p.Dir, p.Bytes, p.Problem = "", 0, "its run was removed to keep the record within its size limit"
		}
		entries, size, evidence = entries+1, size+len(text), evidence+e.Reproducer.Bytes
	}
}
