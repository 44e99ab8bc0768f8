// Package commands implements the coup commands that test only raftnode: explore, scenario, shrink, repl, diagram and
// mutants. It also has the parts of "coup sweep" and "coup bench" that drive raftnode's simulator.
package commands

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"coup/internal/command/terminal"
)

// A Host is what these commands need from the program that they are part of.
type Host struct {
	Program terminal.Program
	// Environments lists the values of --env, for help texts.
	Environments string
	// Execute runs another command line in this process and returns its exit code.
	Execute func(args []string) int
	// RealEnvironment resolves a value of --env to the name of a usable environment with real nodes. Its errors
	// mention purpose.
	RealEnvironment func(ctx context.Context, name, purpose string) (string, error)
}

// Commands returns the commands to add to the root command.
func (h Host) Commands() []*cobra.Command {
	return []*cobra.Command{
		h.newExplore(), newScenario(), h.newShrink(), newJudge(), h.newRepl(), newDiagram(), h.newMutants(),
	}
}

func (h Host) terminal(f *os.File) *terminal.Terminal { return terminal.New(f, h.Program) }

// simulated is the value of --env that selects the simulator.
const simulated = "sim"
