// Package raftlab is the root of the tools that test only raftnode. You need none of them to test another system.
//
// The deterministic simulator and the tools that drive it:
//
//   - sim simulates a cluster, including its network, disks and clients, in virtual time from one seed.
//   - sweep runs many short simulations, one per seed. sweep/guide searches for settings that lead to rarely reached
//     states. sweep/whole tests complete nodes, including their event loop, API and message bus.
//   - scenario implements a scripting language that drives a simulated cluster line by line.
//   - shrink minimizes a failing run or scenario.
//
// The other tools:
//
//   - explore is a bounded model checker that runs the Raft core of a small cluster through every schedule.
//   - tracecheck checks the action logs of simulated or real nodes. tracecheck/runlog reads those logs from a run
//     directory.
//   - mutants builds raftnode with injected bugs, each of which is a patch file. mutants/refresh updates the context
//     lines of the patches.
//   - hunt tests the mutants to verify that each bug is detected.
//   - commands implements the coup subcommands for these tools.
//   - bench compares the performance of raftnode and etcd. It is a separate Go module.
package raftlab
