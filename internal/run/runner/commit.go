package runner

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"coup/internal/checkout"
)

// BatchResultsVariable names the results directory of a batch for its children, which have directories of their own.
const BatchResultsVariable = "COUP_BATCH_RESULTS"

// commit returns rundir.Info.Commit. The checkout is that of the system file, or that of a program below the working
// directory. No checkout says anything about a system that coup does not start.
func (s Setup) commit() (string, error) {
	if s.Simulate != nil || traits(s.System).Attached != nil && traits(s.System).Attached.Compose == "" {
		return "", nil
	}
	results := cmp.Or(os.Getenv(BatchResultsVariable), s.Options.Results)
	if strings.Contains(strings.ToLower(s.Options.System), ".toml") {
		return checkout.Commit(filepath.Dir(s.Options.System), results)
	}
	here, err := os.Getwd()
	if err != nil || !strings.HasPrefix(s.Options.Binary, here+string(filepath.Separator)) {
		return "", nil
	}
	return checkout.Commit(filepath.Dir(s.Options.Binary), results)
}
