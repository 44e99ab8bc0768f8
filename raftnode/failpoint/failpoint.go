// Package failpoint lets tests break a node's disk, clock and messages while it runs, or hold the node at a chosen
// event. Only a start option opens these failpoints. A node that was started without it has neither the code in its
// path nor the endpoint.
//
//	GET /faults           what is wrong, and what came of it: a Report
//	PUT /faults/disk      faultfs.Faults, in place of what was wrong with the disk; {} makes it whole again
//	PUT /faults/clock     ClockFaults, in place of what was wrong with the clock; {} has it go right from now on
//	PUT /faults/messages  bus.Faults, in place of what went wrong with messages; {} has them go right from now on
//	PUT /faults/trap      Point, in place of the one that was set; {} takes it away, and lets the node go
//	GET /faults/trap      a Report, once the failpoint has sprung, or after the time that ?wait= says, 30 s at most
//
// A PUT is answered by the Report after it. The answers do not wait for the node's loop, which a hanging disk keeps.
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

// DiskReport reports the active disk faults and their effects.
type DiskReport = faultspec.DiskReport

// MessagesReport reports the active message faults and their effects.
type MessagesReport = faultspec.MessagesReport

// maxBody bounds a request, in bytes.
const maxBody = 4 << 10

// Handler serves the paths of Prefix.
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
			http.Error(w, fmt.Sprintf("wait: it must be a time from 0s to %v", mostWait), http.StatusBadRequest)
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

// order has what a request asks for be set, which may refuse it.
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

// mostWait is how long a question may wait for a failpoint.
const mostWait = 30 * time.Second

// Prefix is that of all paths.
const Prefix = "/faults"

// decode reads a request whole, or refuses it: a fault that is misspelt must not pass for none.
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
