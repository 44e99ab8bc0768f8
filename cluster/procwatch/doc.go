// Package procwatch reports the processes of a tree that die of a signal, however briefly they lived and whoever reaps
// them. It reads the process events of Linux, so it neither traces nor delays a process.
//
// The kernel sends these events only to a subscriber in the machine's initial namespaces, and before Linux 6.6 only to
// root. A subscription can be passed to a child in other namespaces. PIDs always refer to the initial namespace.
package procwatch
