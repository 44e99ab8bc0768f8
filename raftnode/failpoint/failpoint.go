// Package failpoint lets tests inject faults into a running node's disk, clock and messages, or block the node at a
// chosen event. It is enabled only by a startup option. Without that option, the node runs none of this code and does
// not serve these endpoints:
//
//	GET /faults           returns a Report of the active faults and their effects
//	PUT /faults/disk      sets the disk faults, a faultfs.Faults; {} clears them
//	PUT /faults/clock     sets the clock faults, a ClockFaults; {} clears them
//	PUT /faults/messages  sets the message faults, a bus.Faults; {} clears them
//	PUT /faults/trap      sets the failpoint, a Point; {} clears it and releases the node
//	GET /faults/trap      returns a Report once the failpoint triggers, or after ?wait= (at most 30 s)
//
// A PUT replaces the previous setting, and returns the resulting Report. The handlers do not depend on the node's event
// loop, which a hanging disk would block.
package failpoint

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"coup/internal/faultspec"
	"coup/raftnode/bus"
	"coup/raftnode/faultfs"
)

// Report reports the state of a node's disk, clock, messages and failpoint.
type Report = faultspec.Failpoints

// maxBody limits the size of a request, in bytes.
const maxBody = 4 << 10

// Handler returns the handler for the paths below Prefix.
func Handler(disk *faultfs.Disk, clock *Clock, messages *bus.Unreliable, points *Points) http.Handler {
	report := func(w http.ResponseWriter) {
		var r Report
		r.Disk.Faults, r.Disk.Counts = disk.Report()
		r.Clock = clock.Report()
		r.Messages.Faults, r.Messages.Counts = messages.Report()
		r.Point, r.Moments = points.Report()
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(r)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Prefix, func(w http.ResponseWriter, _ *http.Request) { report(w) })
	mux.HandleFunc("PUT "+Prefix+"/disk", order(func(f faultfs.Faults) error {
		disk.Break(f)
		return nil
	}, report))
	mux.HandleFunc("PUT "+Prefix+"/clock", order(clock.Set, report))
	mux.HandleFunc("PUT "+Prefix+"/messages", order(messages.Break, report))
	mux.HandleFunc("PUT "+Prefix+"/trap", order(points.Set, report))
	mux.HandleFunc("GET "+Prefix+"/trap", func(w http.ResponseWriter, r *http.Request) {
		wait, err := time.ParseDuration(cmp.Or(r.URL.Query().Get("wait"), "0s"))
		if err != nil || wait < 0 || wait > mostWait {
			http.Error(w, fmt.Sprintf("wait: must be a duration from 0s to %v", mostWait), http.StatusBadRequest)
			return
		}
		timer := time.NewTimer(wait)
		defer timer.Stop()
		select {
		case <-points.waiting():
		case <-timer.C:
		case <-r.Context().Done():
		}
		report(w)
	})
	return mux
}

// order returns a handler that decodes the request body and passes it to set, which may reject it.
func order[T any](set func(T) error, report func(http.ResponseWriter)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var wanted T
		if !decode(w, r, &wanted) {
			return
		}
		if err := set(wanted); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		report(w)
	}
}

// mostWait is the maximum time that a request may wait for a failpoint.
const mostWait = 30 * time.Second

// Prefix is the common prefix of all paths.
const Prefix = "/faults"

// decode parses a request body strictly, so that a misspelled fault is rejected instead of ignored. It reports whether
// it succeeded.
func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil && d.More() {
		err = fmt.Errorf("there is more than one value")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return err == nil
}
