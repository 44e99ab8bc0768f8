package series

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"coup/checker/record"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/spec"
)

// FileReport is the file that holds the Report, in the directory of its runs.
const FileReport = "sweep.json"

// Failed returns the seeds that did not pass in the latest series with the same environment, system and settings
// under the runs directory. It returns none if there is no such series.
func (s Series) Failed(runs string) (seeds []uint64, err error) {
	reports, err := filepath.Glob(filepath.Join(runs, "sweep", "*", FileReport)) // sorted by time
	if err != nil {
		return nil, err
	}
	for _, file := range slices.Backward(reports) {
		var r Report
		data, err := plaintext.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(data, migrate.Sweep.Into(&r))
		}
		if err != nil {
			return nil, fmt.Errorf("read the seeds that failed earlier: %s: %w", file, err)
		}
		if !r.key().Equal(s.empty().key(), nil) {
			continue
		}
		for _, run := range r.Runs {
			if run.Verdict != record.Pass {
				seeds = append(seeds, run.Seed)
			}
		}
		break
	}
	return seeds, nil
}

func (r Report) key() spec.Key {
	return append(spec.New().With("env", r.Environment).With("system", r.System).Key(), r.Settings...)
}
