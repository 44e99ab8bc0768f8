//go:build linux

package sshhosts

import (
	"context"
	"fmt"
	"net/http"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/faultnode"
	"coup/cluster/netns/pid1"
	"coup/cluster/packet"
	"coup/cluster/relay"
	"coup/cluster/rpc"
)

// An agent manages the node on one machine on behalf of coup.
type agent struct {
	directory string
	about     machineInfo
	thread    chan func() // runs functions on an OS thread that lives as long as this process
	packets   *packet.Agent

	deaths chan cluster.Death // exits that coup has not fetched yet

	mu   sync.Mutex                     // held during each operation on the node
	node occupant                       // nil before the first start
	ours atomic.Pointer[faultnode.Node] // the same node, or nil if it is a guest
	work string                         // its working directory; empty for the agent's

	project atomic.Pointer[pid1.Overlay] // nil before the first start

	server    atomic.Pointer[string] // see tree.Life
	collected sync.Map               // by path, how many bytes of each log coup has fetched
}

// serve runs the agent process. It returns when coup disconnects, or on SIGTERM or SIGINT.
func serve(directory string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	a := &agent{directory: directory, thread: make(chan func()), deaths: make(chan cluster.Death, 100)}
	go a.serveThread()
	if err := a.probeMachine(); err != nil {
		return err
	}
	defer a.end()
	go a.boundLogs(ctx)
	handler := a.handler()
	fmt.Println(lineReady)
	return relay.ServeHTTP(ctx, handler, a.about.Address)
}

// serveThread runs the functions from a.thread on one OS thread.
func (a *agent) serveThread() {
	runtime.LockOSThread()
	for f := range a.thread {
		f()
	}
}

// end kills the node, removes all packet rules, and deletes the run's directory. The keeper repeats the cleanup if it
// is still alive.
func (a *agent) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := a.ours.Load(); n != nil && n.Tree != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if n.Close(); !n.Dead() {
			_ = n.Kill(ctx)
		}
	}
	_ = a.packets.Close()
	_ = clean(a.directory)
}

func (a *agent) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/packet/", http.StripPrefix("/packet", packet.Handler(a.packets)))
	rpc.Serve(mux, a)
	rpc.Serve(mux, disk.Folder(filepath.Join(a.directory, dataDir)))
	mux.HandleFunc("POST /keep", func(w http.ResponseWriter, r *http.Request) {
		if err := keepFile(r.URL.Query().Get("path"), r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("POST /collect", func(w http.ResponseWriter, r *http.Request) {
		if err := a.collect(w, r.URL.Query().Has(dataDir)); err != nil {
			panic(http.ErrAbortHandler) // so that coup sees that the archive is incomplete
		}
	})
	return mux
}

// The exported methods of agent, here and in the agent_*.go files, are the RPC interface that coup calls.

func (a *agent) About(context.Context) (machineInfo, error) { return a.about, nil }
