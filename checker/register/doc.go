// Package register checks that histories of registers are linearizable, and explains violations.
//
// [Linearizability] checks a history in memory, and [Live] checks one while it is being recorded. Up to three
// algorithms decide a key, each slower and more general than the one before:
//
//   - blocks.go and failed_cas.go take linear time, but require that written values are unique.
//   - frontier.go tracks all possible states of the register.
//   - search.go runs Porcupine, which also cross-checks the other two on short histories.
//
// counterexample.go minimizes a violation, explain.go describes it, and visualize.go draws it.
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
//
// # Unique values
//
// The single pass of blocks.go keeps only the operations that are in progress and the values that can still be read, so
// it does not need the whole history in memory. Operations with unknown outcomes add no cost. It also handles a value
// that is written twice, provided that no operation can still observe the first write.
//
// A failed cas usually shows only that the key did not hold the expected value. If the result depends on such
// operations, failed_cas.go makes a second pass. If the key must have held the expected value for the whole duration of
// a failed cas, that is a violation. Otherwise, the pass constructs an order of all operations and verifies it.
// frontier.go takes over if it finds no order, or if a value is written again while it can still be read.
package register
