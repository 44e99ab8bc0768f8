// Command liars tests coup itself against a small replicated store with injected bugs. It has all of coup's commands.
// The store is correct unless the environment variable LIE names a bug. For example, this must find a violation:
//
//	LIE=stale go run ./internal/testing/liars run --workload set
//
// `make liars` runs all the bugs.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup"
	"coup/cluster"
	"coup/history"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "node" {
		fmt.Fprintln(os.Stderr, serve(os.Args[2:]))
		os.Exit(1)
	}
	lie := os.Getenv("LIE")
	if !slices.ContainsFunc(slices.Concat(lies, soaked), func(l guarantee) bool { return l.lie == lie }) {
		fmt.Fprintf(os.Stderr, "LIE=%q: unknown injected bug; the table lies in internal/testing/liars/gallery.go lists them\n", lie)
		os.Exit(254)
	}
	coup.Main(system{lie: lie})
}

// serve runs one node of the store.
func serve(arguments []string) error {
	flags := flag.NewFlagSet("node", flag.ExitOnError)
	id := flags.String("id", "", "the node's name")
	peers := flags.String("peers", "", "addresses of all nodes, starting with the first node")
	data := flags.String("data", "", "data directory")
	lie := flags.String("lie", "", "the bug to inject (default: none)")
	upgraded := flags.Bool("upgraded", false, "act as the next release")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	var err error
	switch {
	case *lie == "no-downgrade":
		err = migrate(*data, *upgraded)
	case *lie == sharesAToken && *id == "n1":
		err = writeToken()
	case *lie == ownKillNode:
		*lie = "alone"
	}
	if err != nil {
		return err
	}
	path := filepath.Join(*data, "log")
	if *lie == "data-elsewhere" {
		path = "log-of-" + *id
	}
	trusts := *lie == "trusts-its-files"
	before, err := read(path, trusts)
	if err != nil {
		return err
	}
	first, others, _ := strings.Cut(*peers, ",")
	copies := trusts || *lie == "copies"
	if copies && !trusts && *id == "n1" && before != nil {
		before = latest(before, strings.Split(others, ","))
	}
	switch {
	case *lie == "gives-up" && before != nil:
		return errors.New("the log belongs to another node")
	case (*lie == "crashes" || *lie == "kills-itself") && *id == "n3" && os.Getenv("CHILD") == "":
		return parent()
	case strings.HasPrefix(*lie, "guards-its-clock") && *id == "n1" && os.Getenv("CHILD") == "":
		return parent() // no other node can replace it
	case *lie == "kills-itself" && *id == "n3":
		time.AfterFunc(4*time.Second, func() {
			if self, err := os.FindProcess(os.Getpid()); err == nil {
				_ = self.Kill()
			}
		})
	case *lie == "recovers-slowly" && len(before) > 0:
		time.Sleep(slowRecovery)
	case *lie == "misconfigured":
		panic("no configuration file")
	case *lie == "crashes" && *id == "n3":
		time.AfterFunc(4*time.Second, func() { os.Exit(1) })
	}
	n := &node{name: *id, lie: *lie, again: before != nil, store: newStore(*lie, before)}
	keep, err := begin(path, n.store.log, *lie != "never-syncs" && *lie != "data-elsewhere")
	if err != nil {
		return err
	}
	n.store.keep = keep
	switch {
	case copies && *id == "n1":
		hand := copied(strings.Split(others, ","), n.store.log)
		n.store.keep = func(e entry) error {
			err := keep(e)
			if err == nil {
				hand(e)
			}
			return err
		}
	case copies:
		http.Handle("/log", &journal{path: path, log: before, keep: keep})
	}
	if *id != "n1" {
		n.first = func(e entry) (history.Event, bool) {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			return sendRequest(ctx, first, e)
		}
	}
	if hasMembershipAPI(*lie) {
		roster := newRoster(*lie, strings.Split(*peers, ","))
		if http.Handle("/members", roster); *id == "n1" {
			n.roster = roster
		}
	}
	enforceLimits(*lie)
	http.Handle("/", n)
	return http.ListenAndServe(fmt.Sprintf(":%d", cluster.ClientPort), nil)
}

// slowRecovery is how long a node with data takes to start, for the bug recovers-slowly. It far exceeds the pause
// between two faults, even on a busy machine.
const slowRecovery = 30 * time.Second

// migrate implements the bug no-downgrade: the next release adds a file to the data directory, and the first release
// panics if it finds that file.
func migrate(data string, upgraded bool) error {
	path := filepath.Join(data, "format-2")
	if upgraded {
		return os.WriteFile(path, nil, 0o644) // begin syncs the directory
	}
	if _, err := os.Stat(path); err == nil {
		panic("unknown file in the data directory")
	}
	return nil
}

// parent runs the node as a child process, and restarts it whenever it exits.
func parent() error {
	for {
		child := exec.Command(os.Args[0], os.Args[1:]...)
		child.Env, child.Stderr = append(os.Environ(), "CHILD=1"), os.Stderr
		if err := child.Run(); child.ProcessState == nil {
			return err
		}
	}
}

// patience is a node's timeout for requests to another node. It is shorter than the clients' timeout.
const patience = 1200 * time.Millisecond

// ServeHTTP handles a request from a client or another node.
func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e entry
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch {
	case n.lie != "last-wins":
		e.At = now()
	case e.At == 0:
		e.At = time.Duration(time.Now().UnixNano())
	}
	_ = json.NewEncoder(w).Encode(n.do(e)) // fails only if the client has disconnected
}

var begun = time.Now()

// now returns the time by which leases expire. It is comparable across restarts, and advances steadily even if the wall
// clock jumps.
func now() time.Duration { return time.Duration(begun.UnixNano()) + time.Since(begun) }

// read returns a log's entries up to the first damaged or incomplete line, or nil if there is no log. If trusts is set,
// it ignores the checksums.
func read(path string, trusts bool) ([]entry, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	all := []entry{}
	for line := range bytes.Lines(text) {
		sum, written, _ := bytes.Cut(line, []byte(" "))
		var e entry
		if !trusts && string(sum) != sumOf(written) || json.Unmarshal(written, &e) != nil {
			break
		}
		all = append(all, e)
	}
	return all, err
}

func sumOf(line []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(line)) }

// begin durably replaces the log file with the given entries. The returned function appends an entry, and syncs it if
// syncs is set.
func begin(path string, log []entry, syncs bool) (keep func(entry) error, err error) {
	disk, err := os.Create(path + ".new")
	if err != nil {
		return nil, err
	}
	write := func(e entry) error {
		line, err := json.Marshal(e)
		if err != nil {
			return err
		}
		line = append(line, '\n')
		_, err = fmt.Fprintf(disk, "%s %s", sumOf(line), line)
		return err
	}
	for _, e := range log {
		if err := write(e); err != nil {
			return nil, err
		}
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	keep = func(e entry) error {
		if err := write(e); err != nil || !syncs {
			return err
		}
		return disk.Sync()
	}
	return keep, errors.Join(disk.Sync(), os.Rename(path+".new", path), dir.Sync())
}
