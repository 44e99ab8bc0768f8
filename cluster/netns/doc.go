// Package netns runs each node as a process tree in its own Linux network namespace, connected to the others by a
// bridge. It needs user namespaces or root privileges, but no installed software.
//
// [Enter] re-executes the program as PID 1 of new namespaces, and [Start] starts the cluster there. However that
// process exits, the kernel kills the nodes and removes the networks.
//
// On other operating systems the package compiles, but reports that the environment is unavailable.
package netns
