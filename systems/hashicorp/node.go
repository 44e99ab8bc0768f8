//go:build ignore

// Command node is a minimal key-value store built on hashicorp/raft. It is correct unless --stale-reads makes it skip
// the calls that make reads linearizable. It is built in its own module.
//
//	GET  /kv/KEY           returns the value and its revision as JSON, or null if the key is absent.
//	                       The header Store-Revision holds the revision of the last change to any key.
//	PUT  /kv/KEY           writes the body
//	GET  /...?after=N      reads from this node's own state, once that has reached revision N
//	POST /kv/KEY?old=OLD   writes the body if the value is OLD; otherwise returns 409 and the current value
//	PUT  /lists/KEY        appends the body to a list; GET returns the list as JSON
//	GET  /status           returns the node's Raft state, and a hash of its keys, values and applied commands
//	GET  /members          returns the voters and learners that it knows; with ?agreed=true, as confirmed by a majority
//	PUT  /members/ID?address=HOST:PORT&role=ROLE   makes a node a voter, a learner, demoted or the leader
//	DELETE /members/ID     removes a member
//
// Status 421 names the leader in the body. After 421 and 503 the request had no effect, and after 500 its outcome is
// unknown.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// A cell is a key's value and the index of the entry that wrote it.
type cell struct {
	Value    string `json:"value"`
	Revision uint64 `json:"revision"`
}

// A command is the payload of a log entry. Old is nil for an unconditional write.
type command struct {
	Key, Value string
	Old        *string
	Appends    bool // append Value to a list
	Deletes    bool // delete Key
}

// result is the result of applying an entry.
type result struct {
	held *cell // the key's value afterward
	done bool
}

// state is the replicated state machine.
type state struct {
	mu sync.Mutex
	content
	// sum adds up the hashes of all cells and list elements. Snapshots omit it, so that it shows a wrong restore.
	sum uint64
}

// content is the data in a snapshot.
type content struct {
	Cells map[string]cell     `json:"cells"`
	Lists map[string][]string `json:"lists"`
	Last  uint64              `json:"last"`  // the revision of the last change
	Index uint64              `json:"index"` // of the last command
	Hash  uint64              `json:"hash"`  // of all commands up to Index
}

// chain adds a command to the hash.
func (c *content) chain(l *raft.Log) {
	digest := fnv.New64a()
	fmt.Fprintln(digest, c.Hash, l.Index)
	digest.Write(l.Data)
	c.Index, c.Hash = l.Index, digest.Sum64()
}

// hashOf returns the hash of a key's cell or, with its position as the revision, of an element of its list.
func hashOf(key string, c cell) uint64 {
	digest := fnv.New64a()
	fmt.Fprintf(digest, "%q %d %s", key, c.Revision, c.Value)
	return digest.Sum64()
}

// remove deletes a key's cell, if it has one.
func (s *state) remove(key string) {
	if held, found := s.Cells[key]; found {
		s.sum -= hashOf(key, held)
		delete(s.Cells, key)
	}
}

func (s *state) Apply(l *raft.Log) any {
	var c command
	if err := json.Unmarshal(l.Data, &c); err != nil {
		log.Fatalf("broken entry %d: %v", l.Index, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chain(l)
	if c.Appends {
		s.sum += hashOf(c.Key, cell{c.Value, uint64(len(s.Lists[c.Key]))})
		s.Lists[c.Key], s.Last = append(s.Lists[c.Key], c.Value), l.Index
		return result{&cell{c.Value, l.Index}, true}
	}
	if c.Deletes {
		s.remove(c.Key)
		s.Last = l.Index
		return result{&cell{Revision: l.Index}, true}
	}
	held, found := s.Cells[c.Key]
	if c.Old != nil && (!found || held.Value != *c.Old) {
		if !found {
			return result{}
		}
		return result{held: &held}
	}
	now := cell{c.Value, l.Index}
	s.remove(c.Key)
	s.sum += hashOf(c.Key, now)
	s.Cells[c.Key], s.Last = now, l.Index
	return result{&now, true}
}

// get returns the elements of a list, or the cell of a key (nil if it is absent). last is the revision of the last
// change to any key.
func (s *state) get(key string, list bool) (held any, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if list {
		return append([]string{}, s.Lists[key]...), s.Last
	}
	if c, found := s.Cells[key]; found {
		return c, s.Last
	}
	return nil, s.Last
}

// hash returns a hash of the keys, their values and all commands so far, and the index of the last command.
func (s *state) hash() (hash string, index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%016x", s.Hash+s.sum), s.Index
}

// await waits until the state has reached a revision.
func (s *state) await(revision string) error {
	wanted, err := strconv.ParseUint(revision, 10, 64)
	for end := time.Now().Add(timeout); err == nil; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		last := s.Last
		s.mu.Unlock()
		if last >= wanted {
			return nil
		}
		if time.Now().After(end) {
			err = errors.New("this node is behind")
		}
	}
	return err
}

// snapshot is the state as JSON.
type snapshot []byte

func (s *state) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, err := json.Marshal(s.content)
	return snapshot(text), err
}

func (s *state) Restore(r io.ReadCloser) error {
	defer r.Close()
	var all content
	if err := json.NewDecoder(r).Decode(&all); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content, s.sum = all, 0
	for key, held := range s.Cells {
		s.sum += hashOf(key, held)
	}
	for key, list := range s.Lists {
		for i, element := range list {
			s.sum += hashOf(key, cell{element, uint64(i)})
		}
	}
	return nil
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}

// node serves the state.
type node struct {
	raft  *raft.Raft
	log   raft.LogStore
	state *state
	stale bool

	mu     sync.Mutex
	caught uint64 // the latest term in which a barrier has completed on this node
}

// timeout is the longest time that a request waits.
const timeout = 2 * time.Second

// ready waits until a read of the state is linearizable: everything committed in earlier terms has been applied, and a
// quorum confirms that this node is still the leader.
func (n *node) ready() error {
	if n.stale {
		if n.raft.State() != raft.Leader {
			return raft.ErrNotLeader
		}
		return nil
	}
	for {
		term := n.term()
		n.mu.Lock()
		caught := n.caught
		n.mu.Unlock()
		if caught != term {
			if err := n.raft.Barrier(timeout).Error(); err != nil {
				return err
			}
			if n.term() != term {
				continue
			}
			n.mu.Lock()
			n.caught = term
			n.mu.Unlock()
		}
		if err := n.raft.VerifyLeader().Error(); err != nil {
			return err
		}
		if n.term() == term {
			return nil
		}
	}
}

// term returns the current term. Versions before v1.7.2 lack CurrentTerm, but all report the term in Stats.
func (n *node) term() uint64 {
	if r, can := any(n.raft).(interface{ CurrentTerm() uint64 }); can {
		return r.CurrentTerm()
	}
	return n.statistic("term")
}

// committed returns the commit index. Versions before v1.6.0 lack CommitIndex.
func (n *node) committed() uint64 {
	if r, can := any(n.raft).(interface{ CommitIndex() uint64 }); can {
		return r.CommitIndex()
	}
	return n.statistic("commit_index")
}

// leader returns the leader that the node knows, or "". Versions before v1.3.7 report only its address.
func (n *node) leader() raft.ServerID {
	if r, can := any(n.raft).(interface {
		LeaderWithID() (raft.ServerAddress, raft.ServerID)
	}); can {
		_, id := r.LeaderWithID()
		return id
	}
	address, known := n.raft.Leader(), n.raft.GetConfiguration()
	if known.Error() != nil {
		return ""
	}
	for _, s := range known.Configuration().Servers {
		if s.Address == address {
			return s.ID
		}
	}
	return ""
}

func (n *node) statistic(name string) uint64 {
	value, err := strconv.ParseUint(n.raft.Stats()[name], 10, 64)
	if err != nil {
		panic("the Raft library does not report " + name + ": " + err.Error())
	}
	return value
}

func (n *node) refuse(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		http.Error(w, string(n.leader()), http.StatusMisdirectedRequest)
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (n *node) serve(w http.ResponseWriter, r *http.Request) {
	_, path, _ := strings.Cut(r.URL.Path, "/")
	kind, key, _ := strings.Cut(path, "/")
	c := command{Key: key, Appends: kind == "lists", Deletes: r.Method == http.MethodDelete}
	if r.Method == http.MethodGet {
		err := error(nil)
		if after := r.URL.Query().Get("after"); after != "" {
			err = n.state.await(after)
		} else {
			err = n.ready()
		}
		if err != nil {
			n.refuse(w, err)
			return
		}
		found, last := n.state.get(key, c.Appends)
		w.Header().Set("Store-Revision", strconv.FormatUint(last, 10))
		_ = json.NewEncoder(w).Encode(found)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	c.Value = string(body)
	if r.Method == http.MethodPost {
		old := r.URL.Query().Get("old")
		c.Old = &old
	}
	entry, err := json.Marshal(c)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	future := n.raft.Apply(entry, timeout)
	if err := future.Error(); err != nil {
		n.refuse(w, err)
		return
	}
	done := future.Response().(result)
	if !done.done {
		w.WriteHeader(http.StatusConflict)
	}
	_ = json.NewEncoder(w).Encode(done.held)
}

func (n *node) status(w http.ResponseWriter, _ *http.Request) {
	// A leader steps down before it adopts a new term, so a role that is read between two equal terms belongs to that
	// term.
	term := n.term()
	role := n.raft.State()
	for now := n.term(); now != term; now = n.term() {
		term, role = now, n.raft.State()
	}
	hash, index := n.state.hash()  // AppliedIndex also counts barriers, and entries that still wait for the state machine
	first, _ := n.log.FirstIndex() // 0 means unknown
	_ = json.NewEncoder(w).Encode(map[string]any{
		"role": strings.ToLower(role.String()), "term": term, "leader": n.leader(),
		"commit": n.committed(), "applied": n.raft.AppliedIndex(), "state": hash, "state_at": index,
		"first_index": first, "last_index": n.raft.LastIndex(),
	})
}

// assign gives a node a role.
func (n *node) assign(id raft.ServerID, address raft.ServerAddress, role string) raft.Future {
	switch role {
	case "learner":
		return n.raft.AddNonvoter(id, address, 0, timeout)
	case "demoted":
		return n.raft.DemoteVoter(id, 0, timeout)
	case "leader":
		return n.raft.LeadershipTransferToServer(id, address)
	}
	return n.raft.AddVoter(id, address, 0, timeout)
}

// members lists and changes the members.
func (n *node) members(w http.ResponseWriter, r *http.Request) {
	id := raft.ServerID(strings.Trim(strings.TrimPrefix(r.URL.Path, "/members"), "/"))
	var err error
	switch r.Method {
	case http.MethodPut:
		err = n.assign(id, raft.ServerAddress(r.FormValue("address")), r.FormValue("role")).Error()
	case http.MethodDelete:
		err = n.raft.RemoveServer(id, 0, timeout).Error()
	default:
		known := n.raft.GetConfiguration()
		if err = known.Error(); err == nil && r.URL.Query().Get("agreed") == "true" {
			err = n.raft.Barrier(timeout).Error() // afterward, all earlier entries are committed
		}
		names := map[string][]raft.ServerID{}
		for _, s := range known.Configuration().Servers {
			role := "learners"
			if s.Suffrage == raft.Voter {
				role = "voters"
			}
			names[role] = append(names[role], s.ID)
		}
		if err == nil {
			_ = json.NewEncoder(w).Encode(names)
		}
	}
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) { // the library has appended nothing
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if err != nil {
		n.refuse(w, err)
	}
}

// maintain returns a handler that starts an operation of the library and waits for it.
func (n *node) maintain(start func() raft.Future) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		// The library has no error values for a transfer that times out, or a snapshot that must wait.
		if err := start().Error(); err != nil && (errors.Is(err, raft.ErrNothingNewToSnapshot) ||
			strings.Contains(err.Error(), "transfer") || strings.Contains(err.Error(), "cannot take snapshot now")) {
			http.Error(w, err.Error(), http.StatusConflict)
		} else if err != nil {
			n.refuse(w, err)
		}
	}
}

func main() {
	id := flag.String("id", "", "name of this node")
	address := flag.String("address", "", "address at which peers reach it, HOST:PORT")
	listen := flag.String("listen", ":4100", "address at which it serves clients")
	data := flag.String("data", "", "data directory")
	peers := flag.String("peers", "",
		"initial members as ID=HOST:PORT, separated by commas; empty for a node that joins later")
	stale := flag.Bool("stale-reads", false, "read without VerifyLeader and Barrier: a common mistake that allows stale reads")
	threshold := flag.Uint64("snapshot-threshold", 500, "entries after which it takes a snapshot")
	batch := flag.Int("max-append-entries", 64, "most entries in one append")
	flag.Parse()
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(*id)
	config.ShutdownOnRemove = false // a removed node may be added again
	config.SnapshotThreshold, config.SnapshotInterval, config.TrailingLogs = *threshold, 2*time.Second, 100
	config.MaxAppendEntries = *batch
	store, err := boltdb.NewBoltStore(filepath.Join(*data, "raft.db"))
	must(err)
	snapshots, err := raft.NewFileSnapshotStore(*data, 2, os.Stderr)
	must(err)
	transport, err := raft.NewTCPTransport(*address, nil, 3, time.Second, os.Stderr)
	must(err)
	begun, err := raft.HasExistingState(store, store, snapshots)
	must(err)
	n := &node{state: &state{content: content{Cells: map[string]cell{}, Lists: map[string][]string{}}}, stale: *stale}
	n.log = store
	n.raft, err = raft.NewRaft(config, n.state, store, store, snapshots, transport)
	must(err)
	if !begun && *peers != "" {
		var first raft.Configuration
		for _, peer := range strings.Split(*peers, ",") {
			name, at, _ := strings.Cut(peer, "=")
			first.Servers = append(first.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(at)})
		}
		// Another initial member may have become leader and replicated to this node already.
		if err := n.raft.BootstrapCluster(first).Error(); !errors.Is(err, raft.ErrCantBootstrap) {
			must(err)
		}
	}
	http.HandleFunc("/kv/", n.serve)
	http.HandleFunc("/lists/", n.serve)
	http.HandleFunc("/status", n.status)
	http.HandleFunc("/members", n.members)
	http.HandleFunc("/members/", n.members)
	http.HandleFunc("/snapshot", n.maintain(func() raft.Future { return n.raft.Snapshot() }))
	http.HandleFunc("/transfer", n.maintain(n.raft.LeadershipTransfer))
	log.Fatal(http.ListenAndServe(*listen, nil))
}
