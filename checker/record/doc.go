// Package record defines the input and output that all checkers share. [Evidence] is everything that a run recorded:
// its operations, each injected [Fault], and each [Observation] of a node. A checker returns a [Finding], which
// [Conclude] converts to one [Reason] per problem, each with a [Verdict].
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
package record
