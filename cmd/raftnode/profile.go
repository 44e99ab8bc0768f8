package main

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"time"
)

// memProfileRate is the memory profiler's sampling interval in bytes. It equals Go's default.
const memProfileRate = 512 << 10

// profiles returns a server for the pprof endpoints, and enables memory profiling.
func profiles() *http.Server {
	runtime.MemProfileRate = memProfileRate
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	return &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
}
