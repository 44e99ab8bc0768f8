package exactreplay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

const (
	// recordFile marks the directory of a simulated run, and says how to replay it.
	recordFile = "test.json"
	// binaryFile is the compressed test binary, under the name that package report looks for.
	binaryFile = "program.gz"
)

// A replayFile is the content of recordFile.
type replayFile struct {
	Version int `json:"version"`
	Test
	Conditions
	SHA256   string            `json:"sha256,omitempty"` // of the binary; empty for a run of plain "go test"
	Schedule []nemesis.Planned `json:"schedule"`         // null if the seed chose it
	// Variables are the names of the environment variables that were set. Their values may be secret and are not kept.
	Variables []string `json:"variables"`
}

// NewEpoch returns the virtual time at which a run starts now. It is not in the past, so that a certificate that the
// test has just created is valid.
func NewEpoch() time.Time { return time.Now().Truncate(time.Second).Add(time.Second).UTC() }

// Stage creates a hidden directory in results, in which a run is written until its verdict is known.
func Stage(results string) (string, error) {
	if err := os.MkdirAll(results, 0o755); err != nil {
		return "", err
	}
	return MkdirTemp(results, ".simulated-")
}

// MkdirTemp is like [os.MkdirTemp], but every name has the same length. Use it for any path that a simulation sees. The
// length of a string affects later heap addresses, on which the replay of a stored test binary depends.
func MkdirTemp(dir, prefix string) (string, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), fmt.Sprintf("%s%016x", prefix, rand.Uint64()))
	return path, os.Mkdir(path, 0o700)
}

// Keep moves a staged run directory to the other runs in results, and returns its new path.
func Keep(staged, results string) (string, error) {
	runs := filepath.Join(results, "runs")
	dir, err := rundir.MakeDirectory(filepath.Join(runs, "simulated"), time.Now())
	if err != nil {
		return "", err
	}
	entries, err := os.ReadDir(staged)
	err = errors.Join(err, os.Remove(filepath.Join(dir, "nodes")))
	for _, e := range entries { // dir itself stays, so that a concurrent run cannot take its name
		err = errors.Join(err, os.Rename(filepath.Join(staged, e.Name()), filepath.Join(dir, e.Name())))
	}
	if err != nil {
		return "", err
	}
	rundir.PointTo(runs, dir)
	return filepath.Abs(dir)
}

// Trace returns the checksum of the history in a run directory, or 0 if there is none.
func Trace(dir string) uint64 {
	file, err := os.Open(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return 0
	}
	defer file.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.Copy(sum, file); err != nil {
		return 0
	}
	return sum.Sum64()
}

func variables() (names []string) {
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// saving makes concurrent runs of a sweep find each other's copy of the binary.
var saving sync.Mutex

// Save writes into a run directory how to replay it, with a copy of the test binary if the order names one. Runs of the
// same binary share one copy through hard links.
func Save(dir string, o Order) error {
	saving.Lock()
	defer saving.Unlock()
	r := replayFile{Version: migrate.SimulatedTest(dir).Version, Test: o.Test, Conditions: o.Conditions,
		Schedule: o.Schedule, Variables: variables()}
	if o.Test.Program != "" {
		program := rundir.ProgramAt(o.Test.Program)
		if program == nil {
			return fmt.Errorf("the test binary %s is unreadable", o.Test.Program)
		}
		if r.SHA256 = program.SHA256; !linkBinary(dir, r.SHA256) {
			if err := program.Keep(dir); err != nil {
				return fmt.Errorf("keep the test binary: %w", err)
			}
		}
	}
	return rundir.WriteJSON(filepath.Join(dir, recordFile), r)
}

// linkBinary links the binary with this checksum from a sibling run directory, and reports whether it could.
func linkBinary(dir, sha256 string) bool {
	siblings, _ := os.ReadDir(filepath.Dir(dir))
	for _, sibling := range slices.Backward(siblings) {
		other := filepath.Join(filepath.Dir(dir), sibling.Name())
		if r, err := readRecord(other); err == nil && r.SHA256 == sha256 &&
			os.Link(filepath.Join(other, binaryFile), filepath.Join(dir, binaryFile)) == nil {
			return true
		}
	}
	return false
}

func readRecord(dir string) (r replayFile, err error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, recordFile))
	if err != nil {
		return r, err
	}
	if err := plaintext.RewordJSON(json.Unmarshal(text, migrate.SimulatedTest(dir).Into(&r))); err != nil {
		return r, fmt.Errorf("%s: %w", recordFile, err)
	}
	return r, nil
}

// IsSimulated reports whether a run directory was written by couptest.Simulate and can be replayed with [Load].
func IsSimulated(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, recordFile))
	return !errors.Is(err, fs.ErrNotExist)
}
