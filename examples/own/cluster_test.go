package main

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"coup/couptest"
)

// TestSurvivesPowerFailures kills the server again and again, and checks that no acknowledged write is lost.
func TestSurvivesPowerFailures(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	server.Path = filepath.Join(t.TempDir(), "server")
	if out, err := exec.Command("go", "build", "-o", server.Path, "coup/examples/stores/single").
		CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	couptest.Test(t, couptest.Plan{System: server, Nodes: 1, Faults: "kill-all", Duration: 10 * time.Second})
}
