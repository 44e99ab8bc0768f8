// Command program is a standalone agent for helper containers, for use when the calling program cannot act as the
// agent.
package main

import (
	"context"
	"fmt"
	"os"

	"coup/docker/agent"
)

func main() {
	// The first argument is agent.Command.
	if err := agent.Main(context.Background(), agent.Address, os.Args[2:]...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
