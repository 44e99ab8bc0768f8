package reservations

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"coup/couptest"
)

func TestSimulated(t *testing.T) {
	couptest.Simulate(t, couptest.Plan{System: System(""), Nodes: 1, Budget: time.Second}, Start)
}

func TestProcessesInNamespaces(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	node := filepath.Join(t.TempDir(), "node")
	if out, err := exec.Command("go", "build", "-o", node, "./node").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	system := System(node)
	if err := AddBackups(system); err != nil {
		t.Fatal(err)
	}
	// A fault that is named gets its turn, however short the run is.
	couptest.Test(t, couptest.Plan{System: system, Nodes: 1, Faults: "default,backup", Duration: 8 * time.Second})
}
