package docgen

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Machine describes the machine for a table of measurements. It measures the fsync latency in dir, which should be
// where the nodes kept their data.
func Machine(dir string) (string, error) {
	system, err := system()
	if err != nil {
		return "", fmt.Errorf("get the operating system version: %w", err)
	}
	fsync, err := measureFsync(dir)
	if err != nil {
		return "", fmt.Errorf("measure fsync: %w", err)
	}
	version, _, _ := strings.Cut(system, "-") // drop the kernel's build suffix
	return fmt.Sprintf("%s, %d CPUs, %s, an fsync takes %s", CPU(), runtime.NumCPU(), version,
		fsync.Round(time.Microsecond)), nil
}

// CPU returns the CPU's model name, or its architecture if the name is unknown.
func CPU() string {
	info, err := os.ReadFile("/proc/cpuinfo")
	if err == nil {
		for line := range strings.Lines(string(info)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				return strings.TrimSpace(value)
			}
		}
	}
	return runtime.GOARCH
}

// fsyncs is the number of fsync calls that are measured.
const fsyncs = 101

// measureFsync returns the median time to append 4 KiB to a file and sync it.
func measureFsync(dir string) (time.Duration, error) {
	file, err := os.CreateTemp(dir, "coup-fsync-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	block := make([]byte, 4096)
	var took []time.Duration
	for range fsyncs {
		begun := time.Now()
		if _, err := file.Write(block); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}
