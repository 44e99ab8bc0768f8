package failurerecord

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"coup/internal/plaintext"
	"coup/internal/results/migrate"
)

var errDamaged = errors.New("the record of failures is damaged")

const (
	// maxFileBytes leaves room for the indentation of the largest record.
	maxFileBytes = 64 << 20
	// maxTokens bounds one element of a list. Three bytes of JSON can take hundreds in memory.
	maxTokens = 50_000
)

// Load reads the record of a results directory, which is empty if there is none. Along with an error, it returns the
// part that is intact and within the limits.
func Load(results string) (*Record, error) {
	r := &Record{results: results}
	file, err := os.Open(filepath.Join(results, File))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(plaintext.NewReader(file), maxFileBytes))
	if err != nil {
		return r, fmt.Errorf("%s: %w", file.Name(), err)
	}
	text = migrate.FailureRecord(text, processStart, 2*maxEntries)
	if err = r.decode(text); err != nil && !json.Valid(text) {
		_ = r.decode(withoutMalformedEntries(text)) // err already has the first problem
	}
	if r.Format > migrate.FailureRecordVersion {
		return &Record{results: results}, fmt.Errorf("%s has format %d, but this release reads up to %d: upgrade coup",
			file.Name(), r.Format, migrate.FailureRecordVersion)
	}
	r.forgetMissingEvidence()
	if err != nil {
		return r, fmt.Errorf("%s: %w: %w", file.Name(), errDamaged, plaintext.RewordJSON(err))
	}
	return r, nil
}

// decode reads as much as it can, and returns the first problem.
func (r *Record) decode(text []byte) (problem error) {
	d := json.NewDecoder(bytes.NewReader(text))
	if token, _ := d.Token(); token != json.Delim('{') {
		return errors.New("it is not a JSON object")
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		// The value may be truncated, so its elements get a decoder of their own.
		value := bytes.TrimLeft(text[d.InputOffset():], ": \t\r\n")
		var scalar any = new(json.RawMessage)
		switch key {
		case "format":
			scalar = &r.Format
		case "dropped":
			scalar = &r.Dropped
		case "since":
			scalar = &r.Since
		case "failures":
			r.Entries, err = decodeList(value, r.Format, maxEntries, (*Entry).valid)
		case "systems":
			r.Systems, err = decodeList(value, r.Format, maxSystems, func(h *History) bool { return h != nil })
		case "trend":
			r.Trend, err = decodeList[Round](value, r.Format, maxRounds, nil)
		case "counted":
			r.Counted, err = decodeList[string](value, r.Format, maxCounted, nil)
		}
		if err = cmp.Or(err, d.Decode(scalar)); err != nil && problem == nil {
			problem = fmt.Errorf("%.40q: %w", key, err)
		}
	}
	if problem == nil && (r.Format < 1 || !json.Valid(text)) {
		return errors.New("it is incomplete")
	}
	return problem
}

// withoutMalformedEntries removes the entries that have syntax errors, which a decoder cannot skip. It finds the
// entries by the indentation that [Record.write] gives them, and leaves text with another layout as it is.
func withoutMalformedEntries(text []byte) []byte {
	listStart, entryStart, listEnd := []byte("\n  \"failures\": ["), []byte("\n    {"), []byte("\n  ]")
	before, rest, _ := bytes.Cut(text, listStart)
	list, after, _ := bytes.Cut(rest, listEnd)
	if bytes.HasPrefix(list, []byte("]")) || !bytes.Contains(list, entryStart) {
		return text
	}
	var entries [][]byte
	for _, body := range bytes.SplitN(list, entryStart, 2*maxEntries)[1:] {
		var entry json.RawMessage
		d := json.NewDecoder(bytes.NewReader(slices.Concat(entryStart, body)))
		if d.Decode(&entry) == nil {
			entries = append(entries, entry)
		}
	}
	return slices.Concat(before, listStart, bytes.Join(entries, []byte(",")), listEnd, after)
}

// decodeList returns the valid elements of the array at the start of text, and why the first other one was skipped.
// format is the record's format. valid may be nil.
func decodeList[T any](text []byte, format, limit int, valid func(T) bool) (list []T, problem error) {
	d := json.NewDecoder(bytes.NewReader(text))
	token, err := d.Token()
	if token == nil {
		return nil, err
	}
	if token != json.Delim('[') {
		return nil, errors.New("it is not a list")
	}
	size := 0
	for number := 1; d.More(); number++ {
		if len(list) == limit || number > 2*limit {
			return list, fmt.Errorf("it exceeds the limit of %d elements", limit)
		}
		var raw json.RawMessage
		if err := d.Decode(&raw); err != nil {
			return list, err
		}
		var element T
		if tooManyTokens(raw) || json.Unmarshal(migrate.FailureRecordElement(format, raw), &element) != nil ||
			valid != nil && !valid(element) {
			problem = cmp.Or(problem, fmt.Errorf("element %d is invalid", number))
			continue
		}
		compact, _ := json.Marshal(element) // it was read from JSON
		if size+len(compact) > maxEntryBytes {
			problem = cmp.Or(problem, fmt.Errorf("element %d exceeds the size limit", number))
			continue
		}
		size += len(compact)
		list = append(list, element)
	}
	return list, problem
}

func tooManyTokens(text []byte) bool {
	if len(text) < maxTokens {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // a number that is out of range must not end the count
	for range maxTokens {
		if _, err := d.Token(); err != nil {
			return false
		}
	}
	return true
}

func (e *Entry) valid() bool {
	// A new reproducer may add its sample to a full list.
	return e != nil && len(e.Samples) > 0 && len(e.Samples) <= maxSamples+1 && evidenceName.MatchString(e.ID+"-0000") &&
		min(e.Runs, e.Of-e.Runs, e.Reproducer.Hits, e.Reproducer.Misses) >= 0
}

func (r *Record) forgetMissingEvidence() {
	for _, e := range r.Entries {
		if _, err := os.Stat(r.Evidence(e)); err != nil || !evidenceName.MatchString(e.Reproducer.Dir) {
			e.Reproducer.Dir = ""
			e.Reproducer.Bytes = 0
		}
	}
}
