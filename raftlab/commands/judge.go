package commands

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/raftlab/scenario"
)

// newJudge returns the hidden command that "coup shrink --against" uses to replay candidates on a build without the
// bug. Each input line is a JSON array of scenario lines, and each output line is the resulting scenario.Replayed.
func newJudge() *cobra.Command {
	return &cobra.Command{
		Use:    "judge",
		Hidden: true,
		Args:   cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			in, out := json.NewDecoder(bufio.NewReader(cmd.InOrStdin())), json.NewEncoder(cmd.OutOrStdout())
			for {
				var lines []string
				if err := in.Decode(&lines); errors.Is(err, io.EOF) {
					return nil
				} else if err != nil {
					return fmt.Errorf("read lines: %w", err)
				}
				if err := out.Encode(scenario.Replay(lines, scenario.Options{})); err != nil {
					return fmt.Errorf("write the result: %w", err)
				}
			}
		},
	}
}

// startJudge starts "program judge" and returns a function that replays lines in it. The process exits when ctx is done
// or end is called.
func startJudge(ctx context.Context, program string) (play func([]string) (scenario.Replayed, error), end func(),
	err error) {
	judge := exec.CommandContext(ctx, program, "judge")
	in, failed := judge.StdinPipe()
	out, err := judge.StdoutPipe()
	if err = errors.Join(failed, err); err == nil {
		err = judge.Start()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("start %s: %w", program, err)
	}
	to, from := json.NewEncoder(in), json.NewDecoder(out)
	play = func(lines []string) (r scenario.Replayed, err error) {
		if err = to.Encode(lines); err == nil {
			err = from.Decode(&r)
		}
		if err != nil {
			err = fmt.Errorf("query the program without the bug: %w", err)
		}
		return r, err
	}
	return play, func() {
		in.Close()
		_ = judge.Wait() // all its results have been read
	}, nil
}
