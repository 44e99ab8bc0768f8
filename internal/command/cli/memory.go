package cli

import (
	"os"
	"path/filepath"
	"runtime/debug"

	"coup/internal/results/rundir"
)

// ConserveMemory prepares the process for reading the run in dir. A long history is most of the heap and stays in use,
// so the garbage collector's default would double the memory that it needs. The variable GOGC takes precedence.
func ConserveMemory(dir string) {
	const longHistory, growthPercent = 64 << 20, 20
	info, err := os.Stat(filepath.Join(dir, rundir.FileHistory))
	if err == nil && info.Size() > longHistory && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(growthPercent)
	}
}
