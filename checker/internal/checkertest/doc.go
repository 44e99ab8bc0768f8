// Package checkertest has the fixtures that the tests of several checker packages share: shorthand for operations,
// faults and whole runs, and a brute-force reference checker. Times are in milliseconds.
package checkertest
