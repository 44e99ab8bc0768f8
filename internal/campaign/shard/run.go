package shard

import (
	"bytes"
	"context"
	"fmt"

	"coup/internal/process"
	"coup/internal/spec"
	"coup/internal/usage"
)

// CommandOf returns the command that runs another shard of the same test.
func (r Record) CommandOf(s Shard, results string) spec.Spec {
	return spec.Parse(r.Command).With("shard", s).With("results", results)
}

// RunOther runs another shard of the same round in a child process, and stores its record in results. The contexts are
// used as in process.Child.Run.
func (r Record) RunOther(stopCtx, killCtx context.Context, s Shard, results string) error {
	child, err := process.Child{Environment: []string{Round + "=" + r.Round},
		Arguments: r.CommandOf(s, results).Args()}.Run(stopCtx, killCtx)
	if err != nil {
		return err
	}
	if child.ExitCode >= usage.ExitCode {
		return fmt.Errorf("shard %s could not be run: %s", s, bytes.TrimSpace(child.Stderr))
	}
	return nil
}
