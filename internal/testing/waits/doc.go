// Package waits times coup's commands, each on an input of the usual size and on one that is ten times as large.
// `make bench-commands` runs its benchmarks. The inputs come from random seeds, unless $COUP_SEED is set.
package waits
