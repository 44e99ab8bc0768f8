// Package scenario runs plain-text scripts that drive a simulated Raft cluster step by step and say what must happen.
// The invariants are checked after every line. After the last one the world is healed and must converge.
//
// The verbs are in verbs*.go; the names of what can be seen of a world are in names.go.
// docs/node/scenarios.md describes the language.
package scenario
