// Package scenario runs plain-text scripts that drive a simulated Raft cluster step by step and assert the results. The
// invariants are checked after every line. After the last line, all faults are healed and the cluster must converge.
//
// [Parse] and [Scenario.Run] run a file, a [Session] runs lines interactively, and [Replay] runs candidate scripts for
// package shrink. Parsing a statement produces a step, a function that executes the statement on a stage.
//
// The verbs are defined in verbs*.go, and the names of observable values, such as leader.term, in names.go.
// docs/node/scenarios.md describes the language.
package scenario
