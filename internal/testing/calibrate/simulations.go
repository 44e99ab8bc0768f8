package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"coup/checker/record"
)

// simulate sweeps n seeds of raftnode in the simulator. All of them must pass.
func (c *calibration) simulate(ctx context.Context, n int) error {
	if n == 0 {
		return nil
	}
	command := exec.CommandContext(ctx, c.coup, "sweep", "--first", fmt.Sprint(c.seed), "--seeds", fmt.Sprint(n),
		"--keep-going", "--json", "--results", filepath.Join(c.results, "simulations"))
	command.Stderr = os.Stderr
	output, exit := command.Output()
	text, err := summarizeSweep(output, n, exit)
	fmt.Print(text)
	return err
}

// summarizeSweep turns the JSON of a sweep of n seeds into Markdown. It returns an error unless all of them passed.
// exit is the error of coup's process.
func summarizeSweep(output []byte, n int, exit error) (string, error) {
	var sweep struct {
		Verdict      record.Verdict
		Reasons      []string // those of failed runs name their seeds
		Runs, Failed int
	}
	if err := json.Unmarshal(output, &sweep); err != nil {
		return "", fmt.Errorf("simulations: the sweep has no result: %w", errors.Join(exit, err))
	}
	text := fmt.Sprintf("\n%d of %d simulations failed.\n", sweep.Failed, sweep.Runs)
	for _, reason := range sweep.Reasons {
		text += fmt.Sprintf("\n* %s\n", reason)
	}
	if exit != nil || sweep.Verdict != record.Pass || sweep.Runs != n {
		return text, fmt.Errorf("simulations: the verdict after %d of %d runs is %s", sweep.Runs, n, sweep.Verdict)
	}
	return text, nil
}
