package reservations

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync"

	"coup/host"
)

// Start starts a store with one node. If the environment variable OVERSELL is set, the store has a bug: it saves only
// every tenth reservation, and so forgets some when it crashes.
func Start(h host.Host) (stop func(), err error) {
	var mu sync.Mutex
	sold, requests, faulty := map[string]int{}, 0, os.Getenv("OVERSELL") != ""
	if file, err := h.Disk().OpenFile("sold", os.O_RDONLY, 0); err == nil {
		if err := errors.Join(json.NewDecoder(file).Decode(&sold), file.Close()); err != nil {
			return nil, err
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if err := save(h.Disk(), sold); err != nil { // the last process may have died before its data was durable
		return nil, err
	}
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /available/{show}", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(w, Capacity-sold[r.PathValue("show")])
	})
	routes.HandleFunc("POST /reserve/{show}", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		seats, _ := strconv.Atoi(r.FormValue("seats"))
		if sold[r.PathValue("show")]+seats > Capacity {
			seats = 0
		}
		sold[r.PathValue("show")] += seats
		if requests++; !faulty || requests%10 == 0 {
			if err := save(h.Disk(), sold); err != nil {
				h.Fail(err)
			}
		}
		fmt.Fprintln(w, seats)
	})
	server := &http.Server{Handler: routes}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

// save replaces the store's file atomically and durably.
func save(disk host.Disk, sold map[string]int) error {
	file, err := disk.OpenFile("sold.new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(file).Encode(sold), file.Sync(), file.Close()); err != nil {
		return err
	}
	directory, err := disk.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(disk.Rename("sold.new", "sold"), directory.Sync(), directory.Close())
}
