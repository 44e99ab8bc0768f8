// Package netns runs each node as a process tree in its own Linux network namespace, connected to the others by a
// bridge. It needs user namespaces or root privileges, but no installed software.
//
// [Enter] re-executes the program as PID 1 of new namespaces, and [Start] starts the cluster there. However that
// process exits, the kernel kills the nodes and removes the networks.
//
// On other operating systems the package compiles, but reports that the environment is unavailable.
//
// # Processes
//
// Each node has its own init process, as a container does. The init process reaps orphans. When it exits, the kernel
// kills all other processes of the node.
//
// To pause the node, the init process sends one signal, which the kernel delivers to all the other processes at once.
// coup does not use the cgroup freezer for two reasons: it needs root, and a run that is killed would leave its cgroups
// behind.
//
// When a node restarts, coup makes sure that its processes get different PIDs than before. This matters for programs
// that keep a PID file. PostgreSQL, for example, refuses to start if the PID in its old postmaster.pid belongs to a
// running process.
package netns
