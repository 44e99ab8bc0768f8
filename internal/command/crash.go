package command

import (
	"fmt"
	"os"
	"runtime/debug"

	"coup/cluster/netns"
	"coup/cluster/sshhosts"
	"coup/docker/agent"
	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/process"
)

// The Go runtime exits with code 2 after a panic or a fatal error, such as running out of memory. That is also the code
// of an inconclusive run, which many CI jobs accept. This file keeps the two apart.
const (
	ambiguousCode = 2
	// innerInconclusive replaces the code of an inconclusive run in a process whose parent is coup.
	innerInconclusive = 253
)

// guardExitCode calls execute and returns the code to exit with. A crash in the meantime ends the command with a
// harness error or a signal.
func guardExitCode(execute func() int) (code int) {
	defer func() {
		if p := recover(); p != nil {
			fmt.Fprintf(os.Stderr, "panic: %v\n\n%s", p, debug.Stack())
			code = crashed()
		}
	}()
	switch {
	case len(os.Args) > 1 && (os.Args[1] == agent.Command || os.Args[1] == sshhosts.AgentCommand):
		// An agent has no verdict.
	case netns.Inside(): // see exitCodeOfChild
		if code = execute(); code == ambiguousCode {
			return innerInconclusive
		}
		return code
	case os.Getpid() == 1: // the entry point of a container, which cannot abort
		child, err := process.Rerun()
		if err != nil {
			cli.Warnf("%v", err)
			return cli.ExitHarness
		}
		if child.ExitCode() < 0 {
			return crashed()
		}
		return child.ExitCode()
	default:
		process.AbortOnCrash()
	}
	return execute()
}

// enter executes the command again inside an environment if that is necessary, and returns its result as a
// cli.ExitCode. It returns nil if the command can continue in this process.
func enter(e testbed.Environment) error {
	code, entered, err := e.Enter()
	if !entered {
		return err
	}
	return cli.ExitCode(exitCodeOfChild(code))
}

// exitCodeOfChild translates the exit code of this command's execution in namespaces.
func exitCodeOfChild(code int) int {
	switch code {
	case innerInconclusive:
		return ambiguousCode
	case ambiguousCode:
		return crashed()
	}
	return code
}

func crashed() int {
	cli.Warnf("coup itself crashed, so this is a harness error and proves nothing about the system")
	return cli.ExitHarness
}
