package web

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"path/filepath"
	"strings"
	"time"

	"coup/internal/plaintext"
	"coup/internal/results/archive"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// reportEvery is how often the server checks for new progress to send to a browser.
const reportEvery = 500 * time.Millisecond

func (s *server) live(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("series") + "/" + r.PathValue("run")
	run, err := archive.Find(s.results, name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if run.Verdict != archive.UnderWay {
		redirectToReport(w, r, run.Name)
		return
	}
	show(w, "live", run)
}

// timeline serves the markup of a run's timeline so far. For a soak, it is that of the latest window.
func (s *server) timeline(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("series") + "/" + r.PathValue("run")
	windows, _ := fs.ReadDir(s.runs, name+"/windows")
	if len(windows) > 0 {
		name += "/windows/" + windows[len(windows)-1].Name()
	}
	if _, err := fs.Stat(s.runs, name); err != nil {
		http.NotFound(w, r)
		return
	}
	var markup bytes.Buffer
	if err := report.WriteViewer(&markup, filepath.Join(s.results, "runs", filepath.FromSlash(name))); err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = markup.WriteTo(w)
}

// events streams a run's progress as server-sent events, until the run ends or the client disconnects.
func (s *server) events(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("series") + "/" + r.PathValue("run")
	if !fs.ValidPath(name) {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx would buffer the events
	answer := http.NewResponseController(w)
	tick := time.NewTicker(reportEvery)
	defer tick.Stop()
	last := ""
	for {
		text, err := s.readLive(name)
		switch {
		case err != nil && !s.underWay(name):
			fmt.Fprint(w, "event: end\ndata: {}\n\n")
			_ = answer.Flush()
			return
		case err == nil && string(text) != last:
			last = string(text)
			fmt.Fprintf(w, "data: %s\n\n", strings.ReplaceAll(last, "\n", "")) // newlines occur only between JSON tokens
		}
		if answer.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-tick.C:
		}
	}
}

func (s *server) underWay(name string) bool {
	run, err := archive.Find(s.results, name)
	return err == nil && run.Verdict == archive.UnderWay
}

// readLive returns the latest progress report of a run.
func (s *server) readLive(run string) ([]byte, error) {
	file, err := s.runs.Open(path.Join(run, rundir.FileLive))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return plaintext.ReadOpen(file, rundir.FileLive)
}
