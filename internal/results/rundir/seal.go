package rundir

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"coup/checker/record"
	"coup/history"
)

// A Seal is the checksum of a file at the end of its run. It detects later changes that would leave the records
// consistent.
type Seal struct {
	Lines int `json:"lines,omitempty"` // 0 for run.json
	// SHA256 covers the lines, ignoring blank lines and line endings. For run.json it covers all content except this
	// seal.
	SHA256 string `json:"sha256"`
}

// seal computes the seals of all of a run's records except run.json.
func seal(dir string) (map[string]Seal, error) {
	names := []string{FileHistory, FileFaults, FileObservations, FileIncidents}
	if isThere(filepath.Join(dir, FileLooks)) {
		names = append(names, FileLooks)
	}
	logs, err := fs.Glob(os.DirFS(dir), "nodes/*/actions.ndjson")
	seals := map[string]Seal{}
	for _, name := range append(names, logs...) {
		s, failure := sealOf(filepath.Join(dir, name), -1)
		seals[name], err = s, errors.Join(err, failure)
	}
	return seals, err
}

func isThere(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// sealOf computes the seal of a file's first lines, or of all of them if lines is -1. It ignores an unterminated last
// line.
func sealOf(path string, lines int) (s Seal, err error) {
	file, err := os.Open(path)
	if err != nil {
		return s, err
	}
	defer file.Close()
	sum, scanner := sha256.New(), bufio.NewScanner(file)
	scanner.Buffer(make([]byte, 64<<10), history.MaxEventSize+len("\r\n"))
	scanner.Split(func(data []byte, _ bool) (int, []byte, error) {
		return bufio.ScanLines(data, false) // a last line without a line break is torn, and is not sealed
	})
	for s.Lines != lines && scanner.Scan() {
		if line := bytes.TrimRight(scanner.Bytes(), " \t\r\n"); len(line) > 0 {
			s.Lines++
			sum.Write(line)
			sum.Write([]byte{'\n'})
		}
	}
	if err := scanner.Err(); err != nil {
		return s, fmt.Errorf("read %s: %w", path, err)
	}
	s.SHA256 = hex.EncodeToString(sum.Sum(nil))
	return s, nil
}

// sealInfo computes the seal of run.json from its text.
func sealInfo(text []byte) (s Seal, err error) {
	var all map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&all); err != nil {
		return s, err
	}
	if seals, ok := all["seals"].(map[string]any); ok {
		delete(seals, FileInfo)
	}
	text, err = json.Marshal(all)
	sum := sha256.Sum256(text)
	return Seal{SHA256: hex.EncodeToString(sum[:])}, err
}

// AddFinding adds a finding to the record of a run that has just ended. It leaves the verdict unchanged.
func AddFinding(dir string, finding record.Reason) error {
	_, err := Amend(dir, func(info *Info) { info.Findings = append(info.Findings, finding) })
	return err
}

// Amend changes the run.json of a run that has just ended, and returns its new content.
func Amend(dir string, change func(*Info)) (Info, error) {
	path := filepath.Join(dir, FileInfo)
	info, err := LoadInfo(dir)
	if err != nil {
		return info, err
	}
	change(&info)
	if info = info.Redacted(); info.Seals != nil {
		text, err := json.Marshal(info)
		if err == nil {
			info.Seals[FileInfo], err = sealInfo(text)
		}
		if err != nil {
			return info, err
		}
	}
	return info, WriteState(path, info)
}

// changed returns a message for each file that has changed since the run ended. An action log may have grown, because
// its node kept running.
func changed(dir string, info Info) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(info.Seals)) {
		was, path := info.Seals[name], filepath.Join(dir, name)
		var now Seal
		var err error
		switch name {
		case FileInfo:
			var text []byte
			if text, err = os.ReadFile(path); err == nil {
				now, err = sealInfo(bytes.TrimPrefix(text, []byte("\ufeff")))
			}
		case FileHistory, FileFaults, FileObservations, FileIncidents, FileLooks:
			now, err = sealOf(path, -1)
		default:
			now, err = sealOf(path, was.Lines)
		}
		switch {
		case err != nil:
			all = append(all, fmt.Sprintf("%s cannot be read to verify its checksum: %v.", name, err))
		case now.Lines != was.Lines:
			all = append(all, fmt.Sprintf("%s was changed after the run: it had %d lines, and now has %d.",
				name, was.Lines, now.Lines))
		case now != was:
			all = append(all, fmt.Sprintf("%s was changed after the run, so its contents are not reliable evidence.", name))
		}
	}
	return all
}

// Seal completes run.json, and returns the run's record. That is valid even if run.json cannot be written.
func (r *Run) Seal(info Info) (Record, error) {
	info.RecordVersion, info.LogSizes = RecordVersion, r.logSizes
	info = info.Redacted()
	err := r.seal(info)
	return read(r.dir, info), err
}

// seal writes the final run.json, which includes the checksums of all recorded files.
func (r *Run) seal(info Info) error {
	seals, err := seal(r.dir)
	info.Schema, info.Lines, info.Seals = Schema, r.lines, seals
	text, failure := json.Marshal(info)
	if failure == nil {
		seals[FileInfo], failure = sealInfo(text)
	}
	return errors.Join(err, failure, WriteState(filepath.Join(r.dir, FileInfo), info))
}
