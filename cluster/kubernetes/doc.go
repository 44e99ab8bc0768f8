// Package kubernetes is the environment whose nodes are the running pods of a Kubernetes cluster. It needs nothing but
// the API server: ephemeral containers inject the faults, and exec streams carry the clients' connections.
//
// # Access
//
// coup starts one kubectl proxy on a Unix socket in a private directory, and sends it plain HTTP. client-go would add
// 37 MB to the program, while kubectl already reads the user's kubeconfig and runs its credential plugins. Each exec
// stream is a kubectl exec of its own, because kubectl proxy cannot carry one through an HTTP or SOCKS proxy. Requests
// are retried after timeouts, throttling and server errors. A watch that ends for any reason is followed by a new list.
//
// Each node has a goroutine that compares the latest state of its pod with what should be there, so no missed event
// matters. A successor is the new pod with the same name, or else one with the same volume claim. If the node has to
// take a pod with neither, it counts as wiped.
//
// # Helpers
//
// Two kinds of ephemeral container inject the faults:
//
//   - Each pod has a server, with NET_ADMIN. It owns the packet rules and the lease, and one exec stream to it carries
//     coup's calls and all client connections. With a shared PID namespace, it also has KILL and is its own guard.
//   - Each instance of a container has a guard, which signals the processes in that container's PID namespace. It has
//     no capabilities, or KILL and SYS_PTRACE with --ptrace.
//
// They are separate because the death of PID 1 kills everything in its namespace, including the guard. The guard passes
// its open /proc/1/stat to the server, which thereby observes that death.
//
// If a namespace does not admit these capabilities, the helpers run without them, or even without root. They then still
// carry the clients' connections and observe the containers, which is all that deletions and evictions need.
//
// coup renews the lease every second. When it expires, the server removes its rules and exits. A guard that loses its
// server resumes the processes. No fault depends on a finalizer or on any other state in the API that only coup could
// undo.
//
// # Pauses and crashes
//
// Linux discards SIGSTOP and SIGKILL for PID 1 unless they come from outside its namespace or from the kernel. The
// kernel sends SIGSTOP when a tracer attaches, and SIGKILL when a tracer with PTRACE_O_EXITKILL exits. The guard uses
// both from a short-lived thread.
//
// The kubelet restarts a killed container, at once the first time and after up to five minutes later on. A plain kill
// can therefore be neither held nor repeated. coup instead takes these steps:
//
//  1. It stops all processes, so that they cannot handle SIGTERM.
//  2. It deletes the pod with a grace period of six hours. The kubelet now restarts nothing.
//  3. It kills the processes.
//  4. The server ignores SIGTERM, and so keeps the pod terminating. Peers get their connections reset, and a controller
//     that reuses the pod's name has to wait.
//  5. To restart the node, the server exits. The pod goes, and its controller creates a new one.
//
// A preStop hook would run in step 2, so in a pod that has one, step 3 comes first.
//
// # Partitions
//
// As in other environments, the receiver drops packets by their source. But a pod that connects through a Service sees
// replies come from the Service's address. The sender therefore also drops its TCP packets for the receiver.
//
// To partition a pod from the control plane, the server drops all packets but those of loopback and the other nodes.
// No rule names the API server, the operator or the kubelet, because a pod may reach them by many addresses, and a
// socket load balancer replaces a Service's address before any filter sees it. While the pod has a link to another
// node, DNS and the nodes' Services stay reachable, too. The proof is a connection to the API server, and one in each
// direction between the pod and another, on a port for which nodes are not exempt.
//
// These rules are a classic BPF program in traffic control or, failing that, nftables rules. On a kernel without
// nf_tables, the same program also cuts the links between nodes.
//
// The kubelet starts ephemeral containers only after the others, so a new pod has no rules at first. Clients are kept
// out until it has, but its peers may reach it. The heal event in faults.jsonl lists that period under lapses, and the
// checkers treat the fault as unproven from its start. The same applies if the kubelet restarts a paused container for
// failing its liveness probe.
package kubernetes
