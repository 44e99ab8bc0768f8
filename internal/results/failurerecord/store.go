package failurerecord

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"coup/internal/atomicfile"
	"coup/internal/process"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// File is the name of the record in a results directory.
const File = "failed-before.json"

// The limits of a record.
const (
	maxEntries       = 500
	maxEntryBytes    = 8 << 20 // of all entries together, as compact JSON
	maxSamples       = 16
	maxBuilds        = 100
	maxPassedBuilds  = 40
	maxSystems       = 200
	maxRounds        = 120
	maxCounted       = 10_000
	maxRunBytes      = 512 << 20
	maxEvidenceBytes = 2 << 30
)

// processStart precedes every run that this process adds to a record.
var processStart = time.Now().UTC()

// Update changes the record of a results directory atomically, and waits for other processes that do the same. If the
// record is damaged, it applies the change to the intact part, sets the rest aside, and returns an error that says so.
func Update(results string, change func(*Record)) error {
	held, err := lock(results)
	if err != nil {
		return fmt.Errorf("the record of failures cannot be updated: %w", err)
	}
	defer held.Close()
	r, damage := Load(results)
	if damage != nil && !errors.Is(damage, errDamaged) {
		return damage
	}
	unclaimed := r.unusedEvidence()
	if damage == nil && len(unclaimed) > 0 {
		damage = fmt.Errorf("%s has no entry for some runs in %s", File, filepath.Join(results, DirEvidence))
	}
	if damage != nil {
		aside, err := setAside(results, unclaimed)
		if err != nil {
			return errors.Join(damage, err)
		}
		damage = fmt.Errorf("%w; the unusable parts were moved to %s", damage, aside)
	}
	if r.Format == 0 {
		r.Since = processStart
	}
	change(r)
	r.Format = migrate.FailureRecordVersion
	r.enforceLimits()
	if err := r.write(filepath.Join(results, File)); err != nil {
		return errors.Join(damage, fmt.Errorf("the record of failures cannot be updated: %w", err))
	}
	for _, name := range r.unusedEvidence() { // this update has replaced or dropped them
		_ = os.RemoveAll(filepath.Join(results, DirEvidence, name)) // the next one sets aside what remains
	}
	return damage
}

// setAside moves evidence to a new directory, along with a copy of the record, and returns that directory.
func setAside(results string, evidence []string) (string, error) {
	aside, err := os.MkdirTemp(results, "damaged-")
	if err != nil {
		return "", err
	}
	err = linkOrCopy(filepath.Join(results, File), filepath.Join(aside, File))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	err = os.Mkdir(filepath.Join(aside, DirEvidence), 0o755)
	for _, name := range evidence {
		err = errors.Join(err, move(filepath.Join(results, DirEvidence, name), filepath.Join(aside, DirEvidence, name)))
	}
	return aside, err
}

// move moves a directory, also from a cache that is mounted separately.
func move(from, to string) error {
	if os.Rename(from, to) == nil {
		return nil
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	return os.RemoveAll(from)
}

// write replaces the file at path. The caller holds the lock.
func (r *Record) write(path string) error {
	return atomicfile.Write(path, 0o644, func(file *os.File) error {
		return errors.Join(rundir.EncodeJSON(file, r), file.Sync())
	})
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
	if err := process.LockWithin(file, lockPatience); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
	}
	return file, nil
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
