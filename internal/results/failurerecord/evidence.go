package failurerecord

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
)

// DirEvidence is the subdirectory of a results directory that holds the run of each reproducer.
const DirEvidence = "failures"

// evidenceName matches the names in DirEvidence that belong to the record.
var evidenceName = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}$`)

// Evidence returns the directory of an entry's reproducer, or "" if there is none.
func (r *Record) Evidence(e *Entry) string {
	if e.Reproducer.Dir == "" {
		return ""
	}
	return filepath.Join(r.results, DirEvidence, e.Reproducer.Dir)
}

// replaceReproducer makes a sighting the reproducer of its entry, if it can be repeated.
func (r *Record) replaceReproducer(e *Entry, t *Test, s Sighting) {
	p := Reproducer{Command: s.Command, Settings: t.Settings, Declared: t.Declared, Program: t.Program, Cell: t.Cell}
	if s.Dir != "" {
		if err := r.keep(&p, e.ID, s.Dir, s.Failure); err != nil {
			p.Problem = "its run could not be kept: " + err.Error()
		}
	}
	if p.Exists() || !e.Reproducer.Exists() {
		others := slices.DeleteFunc(e.Samples, func(f checker.Failure) bool { return sameSample(f, s.Failure) })
		e.Reproducer, e.Samples = p, slices.Insert(others, 0, s.Failure)
	}
}

// Minimized records a minimization of an entry's reproducer. dir is the smallest run that failed, or empty. That run
// becomes the reproducer only if it has the entry's signature, since a minimization also accepts similar ones.
func (r *Record) Minimized(e *Entry, dir, steps string) {
	e.Reproducer.Minimized = true
	p := e.Reproducer
	if p.Steps = steps; dir == "" {
		e.Reproducer = p
	} else if r.keep(&p, e.ID, dir, e.Failure()) == nil {
		p.Hits, p.Misses, p.Passes, p.Problem = 0, 0, 0, ""
		e.Reproducer = p
	}
}

// Confirm tests the first suspect of an entry against the IDs of the faults that a finished minimization has kept. The
// cause stays as it is, because later runs will suspect the same one.
func (e *Entry) Confirm(kept []int) {
	switch f := &e.Samples[0]; {
	case len(f.Suspects) == 0:
	case len(kept) == 0:
		f.Controlled, f.NeedsNoFault = true, true
	case failure.Explains(f.Suspects[0], kept):
		failure.Confirm(f, kept)
	}
}

// keep makes a copy of the run in dir, which showed f, the evidence of p.
func (r *Record) keep(p *Reproducer, id, dir string, f checker.Failure) error {
	info, _, err := rundir.LoadFaults(dir)
	if err != nil {
		return err
	}
	verdict, err := rundir.LoadVerdict(dir)
	if err != nil {
		return err
	}
	all := verdict.DistinctFailures
	number := func(same func(a, b checker.Failure) bool) int {
		return 1 + slices.IndexFunc(all, func(o checker.Failure) bool {
			o.Known = cmp.Or(o.Known, f.Known) // the run may not have had the list
			return same(o, f)
		})
	}
	if p.Number = cmp.Or(number(sameSample), number(sameName)); p.Number == 0 {
		return errors.New("no single run shows the failure")
	}
	if info.Recipe == nil {
		p.Command = nil
	}
	shown := all[p.Number-1]
	took := cmp.Or(shown.At, info.Timeline.End)
	if p.Budget = min(2*took, time.Minute); len(shown.Suspects) == 0 { // only time brings it about
		p.Budget = max(p.Budget, took*5/4)
	}
	p.Budget = p.Budget.Truncate(time.Second) + time.Second
	return r.copyEvidence(p, id, dir)
}

// copyEvidence copies a run to a new directory, so that the old evidence stays valid until the record is written. It
// omits logs and the program as far as they exceed maxRunBytes. It always omits the files that may have secrets, since
// the record is meant to be cached and shared.
func (r *Record) copyEvidence(p *Reproducer, id, dir string) error {
	type file struct {
		path           string
		optional, size int64
	}
	var files []file
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil { // a node's data may belong to another user
			return nil
		}
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() && !rundir.MayHaveSecrets(path) {
			f := file{path, 1, info.Size()}
			if strings.Count(path, "/") <= 1 && strings.Contains(path, ".json") {
				f.optional = 0
			}
			files = append(files, f)
		}
		return nil
	})
	slices.SortFunc(files, func(a, b file) int {
		return cmp.Or(cmp.Compare(a.optional, b.optional), cmp.Compare(a.size, b.size))
	})
	name, bytes := id+"-"+digest(rand.Text())[:4], int64(0)
	for _, f := range files {
		err := fmt.Errorf("its records exceed %d MiB", maxRunBytes>>20)
		if bytes+f.size <= maxRunBytes {
			err = linkOrCopy(filepath.Join(dir, f.path), filepath.Join(r.results, DirEvidence, name, f.path))
		}
		if err == nil {
			bytes += f.size
		} else if f.optional == 0 {
			return err
		}
	}
	p.Dir, p.Bytes = name, bytes
	return nil
}

func linkOrCopy(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil || os.Link(from, to) == nil {
		return err
	}
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer file.Close()
	return rundir.WriteWhole(to, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
}

// unusedEvidence returns the names in DirEvidence that no entry refers to.
func (r *Record) unusedEvidence() (names []string) {
	dirs, _ := os.ReadDir(filepath.Join(r.results, DirEvidence)) // there may be none
	for _, dir := range dirs {
		uses := func(e *Entry) bool { return e.Reproducer.Dir == dir.Name() }
		if evidenceName.MatchString(dir.Name()) && !slices.ContainsFunc(r.Entries, uses) {
			names = append(names, dir.Name())
		}
	}
	return names
}

// Adopt takes over the reproducers and fixes from the record of a shard. The tests of all shards must have been added.
// A shard's passes count only if it knows of the latest sighting.
func (r *Record) Adopt(shard *Record, round time.Time) {
	for _, theirs := range shard.Entries {
		if theirs.CommandOnly() {
			continue
		}
		e := cmp.Or(r.Find(theirs.Subject(), theirs.Failure()), first(r.of(theirs.System), func(e *Entry) bool {
			return e.ID == theirs.ID && e.Last.At.Equal(theirs.Last.At) // it has been listed since
		}))
		if e == nil {
			copied := *theirs
			copied.Reproducer = Reproducer{Settings: theirs.Reproducer.Settings}
			e = r.add(&copied)
		}
		if theirs.First.At.Before(e.First.At) {
			e.First = theirs.First
			e.LastGood = theirs.LastGood
		}
		e.LastGood = cmp.Or(e.LastGood, theirs.LastGood)
		e.Runs, e.Of = max(e.Runs, theirs.Runs), max(e.Of, theirs.Of)
		p, informed := theirs.Reproducer, !theirs.Last.At.Before(e.Last.At)
		if e.Reproducer.Exists() && (!informed || p.Replayed.At.Before(e.Reproducer.Replayed.At)) {
			continue
		}
		if p.Dir != "" && p.Dir != e.Reproducer.Dir && r.copyEvidence(&p, e.ID, shard.Evidence(theirs)) != nil {
			continue
		}
		if e.Reproducer = p; !informed {
			e.showed(e.Last)
			continue
		}
		if e.Failure().Known != theirs.Failure().Known {
			e.Samples = theirs.Samples
		}
		e.Last, e.Fixed, e.Returned = theirs.Last, theirs.Fixed, cmp.Or(theirs.Returned, e.Returned)
	}
	for _, theirs := range shard.Systems {
		h := r.History(theirs.System)
		h.Injected, h.UntestedClasses = count(h.Injected, nil), inBoth(h.UntestedClasses, theirs.UntestedClasses)
		for fault, tests := range theirs.Injected {
			h.Injected[fault] = max(h.Injected[fault], tests)
			delete(h.Untested, fault)
		}
	}
	r.tally(round)
}
