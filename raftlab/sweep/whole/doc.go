// Package whole sweeps over whole nodes in one process: beside the replica, which the simulator runs, they have the
// server's loop, its timers, the API by HTTP and by gRPC, and the bus, as the daemon has them. Their network is in
// memory, and time is that of testing/synctest. So a run of a minute takes a fraction of a second. A seed decides what
// is asked and what goes wrong, and when; which goroutine runs first is left to chance, so that a seed that fails may
// need several attempts to do it again.
package whole
