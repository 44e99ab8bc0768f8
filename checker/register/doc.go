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
package register
