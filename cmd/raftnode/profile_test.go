//go:build unix

package main

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches conflicting routes, which crash a node at startup, and missing profiles.
func TestProfilesAreServed(t *testing.T) {
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/allocs", "/debug/pprof/profile?seconds=1"} {
		answer := httptest.NewRecorder()
		profiles().Handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, http.StatusOK, answer.Code, path)
		require.NotEmpty(t, answer.Body.Bytes(), path)
	}
}

// Catches memory profiles that are empty because a node starts with memory profiling disabled.
func TestProfilesSeeWhatIsAllocated(t *testing.T) {
	rate := runtime.MemProfileRate
	defer func() { runtime.MemProfileRate = rate }()
	runtime.MemProfileRate = 0
	profiles()
	require.Positive(t, runtime.MemProfileRate)
}
