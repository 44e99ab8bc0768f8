// Package pid1 implements the init process of a node. It starts the node's program in a new PID namespace with its own
// /proc, and reaps orphans. When it is killed, the kernel kills the whole process tree, even if processes have changed
// their group, session or user.
//
// [Start] re-executes the program that imports this package. The new process runs entirely in this package's init
// function, and never reaches main.
package pid1
