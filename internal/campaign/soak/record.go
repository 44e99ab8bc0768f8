package soak

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/secret"
)

// A soak appends a line to rundir.FileWindows when it starts, after each window, when it ends, and when it is resumed.
// The results of all finished windows therefore survive a kill.

// A soakFile is one line of rundir.FileWindows. Exactly one of its pointers is set.
type soakFile struct {
	Schema  int           `json:"schema"`
	Begun   *startRecord  `json:"begun,omitempty"`
	Window  *windowRecord `json:"window,omitempty"`
	Ended   *endRecord    `json:"ended,omitempty"`
	Resumed *resumeRecord `json:"resumed,omitempty"`
}

type startRecord struct {
	At     time.Time     `json:"at"`
	Window time.Duration `json:"window_ns"` // 0 if it is unknown
	Always []string      `json:"always,omitempty"`
	Info   rundir.Info   `json:"info"`
	Origin Origin        `json:"origin,omitzero"`
	Replay bool          `json:"replay,omitempty"` // the soak repeats a failure of another one
}

// resumeRecord records that the soak was resumed on a new cluster. Of an earlier end record, only
// the remainder still counts.
type resumeRecord struct {
	At              time.Time `json:"at"`
	Begun           time.Time `json:"begun"` // the effective start time, shifted to exclude interruptions
	judge.Remainder           // what the nodes had logged when the soak was killed
}

// A windowRecord is a window together with the data needed to compute the soak's totals.
type windowRecord struct {
	Window
	Report checker.Report `json:"report"`
	Plan   []record.Plan  `json:"plan"`
	Since  time.Duration  `json:"since_ns"`        // soak time at which the window's clock was zero
	Early  bool           `json:"early,omitempty"` // it ended early; addInterrupted handles it if the soak is resumed
	// Gaps has, by their text, the gaps of the reasons that the window's run.json stores without one.
	Gaps map[string]string `json:"gaps,omitempty"`
}

// endRecord holds the results that do not belong to any window.
type endRecord struct {
	Verdict     record.Verdict `json:"verdict"` // as reported at the time; derived from the windows
	Took        time.Duration  `json:"took_ns"`
	Windows     int            `json:"windows"`
	Interrupted bool           `json:"interrupted"`
	judge.Remainder
}

// appendRecord appends a record and syncs it to disk.
func (k *soaking) appendRecord(line soakFile) error {
	line.Schema = migrate.SoakRecords().Version
	text, err := json.Marshal(line)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(k.report.Dir, rundir.FileWindows), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(append(secret.JSON(text), '\n'))
	return errors.Join(err, file.Sync(), file.Close())
}

// readRecords reads a soak's records. It ignores a truncated last line.
func readRecords(path string) (lines []soakFile, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	whole := wholeLines(file)
	records := migrate.SoakRecords()
	for whole.Scan() {
		var r soakFile
		if err := plaintext.RewordJSON(json.Unmarshal(whole.Bytes(), records.Into(&r))); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, len(lines)+1, err)
		}
		lines = append(lines, r)
	}
	if err := whole.Err(); err != nil {
		return nil, lineError(path, len(lines)+1, err)
	}
	if len(lines) == 0 || lines[0].Begun == nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("the record of the soak's start is missing")}
	}
	return lines, nil
}

// truncatePartialLine removes a truncated last line, so that the next record starts on a line of its own.
func truncatePartialLine(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	size, lines, whole := int64(0), 0, wholeLines(file)
	for whole.Scan() {
		size, lines = size+int64(len(whole.Bytes())), lines+1
	}
	if err := whole.Err(); err != nil {
		return lineError(path, lines+1, err)
	}
	return os.Truncate(path, size)
}

// wholeLines returns a scanner of the lines that end in a line break, including that break.
func wholeLines(r io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, history.MaxEventSize)
	lines.Split(func(data []byte, _ bool) (int, []byte, error) {
		if end := bytes.IndexByte(data, '\n') + 1; end > 0 {
			return end, data[:end], nil
		}
		return 0, nil, nil
	})
	return lines
}

func lineError(path string, line int, err error) error {
	if errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("%s, line %d: it is longer than the limit of %d MiB", path, line, history.MaxEventSize>>20)
	}
	return fmt.Errorf("%s, line %d: %w", path, line, err)
}
