// Package search holds what looks for bugs in raftnode, and in nothing else. Whoever tests another system needs none of
// it.
//
// The simulated cluster, and what drives it:
//
//   - sim is a cluster in virtual time, with its network, disks and clients, all from one seed.
//   - sweep does many short runs in it, one for each seed; sweep/series does runs of any cluster in turn. sweep/guide
//     finds settings that lead to states which are seldom reached. sweep/whole runs whole nodes, with their loop, API
//     and bus.
//   - scenario is the language in which a cluster is driven line by line.
//   - shrink cuts a run or a scenario that fails down to the lines that matter.
//
// Beside it:
//
//   - explore goes through all schedules of a small cluster, on the Raft core alone.
//   - tracecheck judges the action logs that nodes write, simulated or real; tracecheck/runlog reads those of a run.
//   - hunt plants the bugs of folder mutants, and sees to it that each is found.
//   - bench measures raftnode beside etcd. It is a module of its own.
package raftlab
