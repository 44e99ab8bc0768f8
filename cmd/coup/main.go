// Command coup tests a replicated system: it starts a cluster, injects faults, and checks the history of client
// operations.
package main

import "coup/internal/command"

func main() { command.Main(nil) }
