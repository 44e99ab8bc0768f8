// Package synccalls counts calls of sync(2) and syncfs(2) through the tracepoints of Linux. The kernel does not pass
// these calls to a FUSE file system, and coup cannot intercept them in a process that it has not started.
package synccalls
