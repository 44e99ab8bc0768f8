//go:build unix

package main

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a node that stays on one CPU after it was idle, or that uses more CPUs than it was given.
func TestANodeIsSpreadUnlessItIsQuiet(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(before)
	runtime.GOMAXPROCS(3)
	t.Setenv("GOMAXPROCS", "3")
	quiet := spread()
	quiet(true)
	require.Equal(t, 1, runtime.GOMAXPROCS(0))
	quiet(false)
	require.Equal(t, 3, runtime.GOMAXPROCS(0))

	t.Setenv("GOMAXPROCS", "")
	quiet = spread()
	quiet(true)
	require.Equal(t, 1, runtime.GOMAXPROCS(0))
	quiet(false)
	all := runtime.GOMAXPROCS(0)
	runtime.SetDefaultGOMAXPROCS()
	require.Equal(t, runtime.GOMAXPROCS(0), all)
}
