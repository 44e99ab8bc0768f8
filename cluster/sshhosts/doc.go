// Package sshhosts runs each node on its own machine, which it reaches with the ssh command.
//
// One SSH session per machine carries all traffic:
//   - the coup executable, which is copied to the machine once
//   - the calls to the agent there, which manages the node and injects network faults
//   - the clients' connections, so that no network fault affects them
//
// When the session ends, for whatever reason, the agent kills the node, removes its packet rules and deletes its
// directory. A second process, the keeper, cleans up if the agent dies.
//
// The package does not use port forwarding, because many SSH servers forbid it. It does not use OpenSSH's shared master
// connections either, because they would outlive the run.
package sshhosts
