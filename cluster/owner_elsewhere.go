//go:build !linux

package cluster

import (
	"fmt"
	"hash/fnv"
	"os"
)

// pidNamespace returns a hash of the host name. A machine without PID namespaces has a single set of PIDs, but several
// machines may share one Docker daemon.
func pidNamespace() (uint64, error) {
	name, err := os.Hostname()
	if err != nil {
		return 0, fmt.Errorf("the name of this machine: %w", err)
	}
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(name))
	return sum.Sum64(), nil
}
