package bisect

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"coup/checker"
)

// failuresVariable names the file in which a run with --minimize lists its failures. The run may take place in another
// process, inside its namespaces, from where no other clusters can be started.
const failuresVariable = "COUP_FAILURES_TO_MINIMIZE"

// A Queue is that file.
type Queue struct{ path string }

// A Queued is a failure to minimize.
type Queued struct{ Dir, Signature string }

// HasQueue reports whether this process or its parent has opened a queue.
func HasQueue() bool { return os.Getenv(failuresVariable) != "" }

// OpenQueue creates the queue of this process and its children.
func OpenQueue() (Queue, error) {
	list, err := os.CreateTemp("", "coup-failures-")
	if err != nil {
		return Queue{}, err
	}
	if err := errors.Join(list.Close(), os.Setenv(failuresVariable, list.Name())); err != nil {
		return Queue{}, errors.Join(err, os.Remove(list.Name()))
	}
	return Queue{list.Name()}, nil
}

// Close removes the queue, and returns its content.
func (q Queue) Close() (failures []Queued, err error) {
	defer os.Remove(q.path)
	text, err := os.ReadFile(q.path)
	if len(text) > 0 {
		err = json.Unmarshal(text, &failures)
	}
	return failures, errors.Join(err, os.Unsetenv(failuresVariable))
}

// Enqueue fills the queue with the first failure of each cluster of the run in dir that is not known already.
func Enqueue(dir string, verdict checker.Report) error {
	var failures []Queued
	for _, failure := range verdict.DistinctFailures {
		run := filepath.Join(dir, filepath.FromSlash(failure.In))
		if failure.Known == "" && !slices.ContainsFunc(failures, func(f Queued) bool { return f.Dir == run }) {
			failures = append(failures, Queued{run, failure.Signature})
		}
	}
	text, err := json.Marshal(failures)
	return errors.Join(err, os.WriteFile(os.Getenv(failuresVariable), text, 0o600))
}
