// Package whole runs sweeps over complete nodes in one process. The simulator runs only the replica; these nodes also
// have the daemon's server loop, timers, HTTP and gRPC APIs, and message bus.
//
// The network is in memory and time comes from testing/synctest, so a one-minute run takes a fraction of a second. The
// seed determines the requests, the faults and their timing, but not goroutine scheduling. Reproducing a failure may
// therefore take several attempts with the same seed.
package whole
