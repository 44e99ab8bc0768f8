// Command raft is a key-value store built on hashicorp/raft. It takes its network, disk and log from a host.Host, so
// its tests can run it both as real processes and in coup's simulator.
//
//	GET /KEY            returns the value, or 404
//	PUT /KEY            stores the request body
//	POST /KEY?old=OLD   stores the request body if the value is OLD, and otherwise returns 409
//	POST /members/      returns the members, after applying ?add=ADDRESS or ?remove=ADDRESS
//
// A node that is not the leader returns 421 with the leader's address, or 503 if it knows no leader. In both cases the
// request had no effect.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"coup/host"
	"coup/host/raftlog"
)

func main() {
	name := flag.String("name", "127.0.0.1", "address at which other nodes reach this node")
	peers := flag.String("peers", "", "addresses of the initial members, separated by spaces; empty for a joining node")
	data := flag.String("data", ".", "data directory")
	flag.Parse()
	if _, err := new(options).start(host.Real(*name, *data, strings.Fields(*peers))); err != nil {
		log.Fatal(err)
	}
	select {}
}

// options enable bugs that the tests inject: skipping fsync, and serving stale reads.
type options struct{ unsynced, stale bool }

const timeout = 2 * time.Second // of a request

// start starts a node.
func (o *options) start(h host.Host) (stop func(), err error) {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(h.Name())
	config.Logger = hclog.New(&hclog.LoggerOptions{Output: h.Log(), Level: hclog.Info})
	config.ShutdownOnRemove = false // it may be added again
	config.PreVoteDisabled = true   // see anonymousVotes
	config.SnapshotThreshold, config.SnapshotInterval, config.TrailingLogs = 500, 2*time.Second, 100
	if o.unsynced {
		h = unsynced{h}
	}
	store, err := raftlog.Open(h, "raft.log", func(l *raft.Log) uint64 { return l.Index }, raft.ErrLogNotFound)
	if err != nil {
		return nil, err
	}
	// BootstrapCluster writes term 1 and then the first entry. After a crash in between it would refuse to run again.
	last, _ := store.LastIndex()
	if term, _ := store.GetUint64([]byte("CurrentTerm")); term == 1 && last == 0 {
		if err := store.SetUint64([]byte("CurrentTerm"), 0); err != nil {
			return nil, err
		}
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(h.Folder(), 2, config.Logger)
	if err != nil {
		return nil, err
	}
	peerListener, err := h.Listen("tcp", string(address(h.Name()))) // Raft advertises this address
	if err != nil {
		return nil, err
	}
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream{peerListener, h}, MaxPool: 3, Timeout: time.Second, Logger: config.Logger,
	})
	n := &node{stale: o.stale, values: map[string]string{}}
	if n.raft, err = raft.NewRaft(config, n, store, store, snapshots, anonymousVotes{transport}); err != nil {
		return nil, err
	}
	var first raft.Configuration
	for _, peer := range h.Peers() {
		first.Servers = append(first.Servers, raft.Server{ID: raft.ServerID(peer), Address: address(peer)})
	}
	if len(first.Servers) > 0 {
		if err := n.raft.BootstrapCluster(first).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
			return nil, err
		}
	}
	clients, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.Handle("/", n)
	routes.HandleFunc("/members/", n.members)
	server := &http.Server{Handler: routes}
	go func() {
		if err := server.Serve(clients); !errors.Is(err, http.ErrServerClosed) {
			h.Fail(err)
		}
	}()
	return func() {
		_ = server.Close()
		_ = n.raft.Shutdown().Error()
		_ = transport.Close()
	}, nil
}

func address(peer string) raft.ServerAddress {
	return raft.ServerAddress(net.JoinHostPort(peer, "7000"))
}

// anonymousVotes omits the candidate's ID from vote requests. hashicorp/raft refuses to vote for an ID that is
// not in the voter's configuration, so a lagging voter can block every election after a membership change. Pre-votes
// have the same check, and no way around it.
type anonymousVotes struct{ raft.Transport }

func (t anonymousVotes) RequestVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest,
	response *raft.RequestVoteResponse) error {
	anonymous := *request
	anonymous.ID = nil
	return t.Transport.RequestVote(id, target, &anonymous, response)
}

// stream is the raft.StreamLayer of a host.
type stream struct {
	net.Listener
	host host.Host
}

func (s stream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.host.Dial(ctx, "tcp", string(to))
}

// unsynced is a host whose disk ignores Sync.
type unsynced struct{ host.Host }

func (u unsynced) Disk() host.Disk { return unsyncedDisk{u.Host.Disk()} }

type unsyncedDisk struct{ host.Disk }

type unsyncedFile struct{ host.File }

func (d unsyncedDisk) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := d.Disk.OpenFile(name, flag, perm)
	return unsyncedFile{f}, err
}

func (unsyncedFile) Sync() error { return nil }

// A node is the replicated state machine (a raft.FSM) and its HTTP handler.
type node struct {
	raft  *raft.Raft
	stale bool
	// caught is the latest term in which this node is known to have applied all entries of earlier terms.
	caught atomic.Uint64

	mu     sync.Mutex
	values map[string]string
}

// A change is the command in a log entry. Old is the expected value, or nil for an unconditional write.
type change struct {
	Key, Value string
	Old        *string
}

// Apply implements raft.FSM. It returns nil if the value was written, and an error otherwise.
func (n *node) Apply(l *raft.Log) any {
	var c change
	if err := json.Unmarshal(l.Data, &c); err != nil {
		return err
	}
	return n.change(c)
}

func (n *node) change(c change) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if held, found := n.values[c.Key]; c.Old != nil && (!found || held != *c.Old) {
		return errMismatch
	}
	n.values[c.Key] = c.Value
	return nil
}

var errMismatch = errors.New("the key has a different value")

func (n *node) Snapshot() (raft.FSMSnapshot, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return snapshot(maps.Clone(n.values)), nil
}

func (n *node) Restore(r io.ReadCloser) error {
	defer r.Close()
	values := map[string]string{}
	err := json.NewDecoder(r).Decode(&values)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.values = values
	return err
}

type snapshot map[string]string

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}

// members adds or removes a voter, and responds with the committed membership.
func (n *node) members(w http.ResponseWriter, r *http.Request) {
	var err error
	switch add, gone := r.FormValue("add"), r.FormValue("remove"); {
	case add != "":
		err = n.raft.AddVoter(raft.ServerID(add), address(add), 0, timeout).Error()
	case gone != "":
		err = n.raft.RemoveServer(raft.ServerID(gone), 0, timeout).Error()
	default: // not after a change: "not the leader" from the barrier would claim that the change was refused
		err = n.raft.Barrier(timeout).Error()
	}
	var names []string
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		names = append(names, string(s.ID))
	}
	n.answer(w, strings.Join(names, " "), err)
}

// read returns a key's value, after verifying that this node is still the leader and has applied all committed entries.
func (n *node) read(key string) (value string, found bool, err error) {
	term := n.raft.CurrentTerm()
	switch {
	case n.raft.State() != raft.Leader:
		err = raft.ErrNotLeader
	case n.stale:
	case n.caught.Load() != term:
		if err = n.raft.Barrier(timeout).Error(); err == nil {
			n.caught.Store(term)
		}
	}
	if err == nil && !n.stale {
		err = n.raft.VerifyLeader().Error()
	}
	if err == nil && n.raft.CurrentTerm() != term {
		err = raft.ErrLeadershipLost
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	value, found = n.values[key]
	return value, found, err
}

func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := r.URL.Path[1:]
	if r.Method == http.MethodGet {
		value, found, err := n.read(key)
		if err == nil && !found {
			http.Error(w, "no such key", http.StatusNotFound)
			return
		}
		n.answer(w, value, err)
		return
	}
	c, err := changeOf(r)
	if err != nil {
		return
	}
	entry, err := json.Marshal(c)
	if err == nil {
		applied := n.raft.Apply(entry, timeout)
		if err = applied.Error(); err == nil {
			err, _ = applied.Response().(error)
		}
	}
	n.answer(w, "", err)
}

// changeOf returns the change that a PUT or POST request describes.
func changeOf(r *http.Request) (change, error) {
	body, err := io.ReadAll(r.Body)
	c := change{Key: r.URL.Path[1:], Value: string(body)}
	if r.Method == http.MethodPost {
		c.Old = new(r.URL.Query().Get("old"))
	}
	return c, err
}

func (n *node) answer(w http.ResponseWriter, value string, err error) {
	switch {
	case err == nil:
		fmt.Fprint(w, value)
	case errors.Is(err, errMismatch):
		http.Error(w, err.Error(), http.StatusConflict)
	case errors.Is(err, raft.ErrNotLeader):
		leader, _ := n.raft.LeaderWithID()
		to, _, _ := net.SplitHostPort(string(leader))
		if to == "" {
			http.Error(w, "no leader", http.StatusServiceUnavailable)
			return
		}
		http.Error(w, to, http.StatusMisdirectedRequest)
	default:
		http.Error(w, err.Error(), http.StatusGatewayTimeout) // the outcome is unknown
	}
}
