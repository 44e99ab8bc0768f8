// Package hist has the helpers for history operations that several checkers share: grouping, ordering, decoding
// arguments, and formatting for messages.
package hist
