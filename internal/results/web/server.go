// Package web serves a results directory over HTTP: the list of runs, their reports, comparisons of two runs, and live
// views of runs in progress. The server is read-only, and its pages load nothing from other sites.
package web

import (
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"coup/internal/results/archive"
	"coup/internal/results/failurerecord"
)

// policy is the Content-Security-Policy. Pages may use inline styles and scripts, and contact only this server.
const policy = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src 'self' data:; connect-src 'self'; " +
	"frame-ancestors 'none'; base-uri 'none'; form-action 'self'"

// New returns a handler that serves a results directory. To prevent DNS rebinding, it accepts only requests whose Host
// header is an IP address, localhost or host.
func New(results, host string) (http.Handler, error) {
	if err := os.MkdirAll(filepath.Join(results, "runs"), 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(filepath.Join(results, "runs"))
	if err != nil {
		return nil, err
	}
	s := &server{results: results, runs: root.FS()}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /{$}", s.list)
	routes.HandleFunc("GET /compare", s.compare)
	routes.HandleFunc("GET /live/{series}/{run}", s.live)
	routes.HandleFunc("GET /live/{series}/{run}/events", s.events)
	routes.HandleFunc("GET /live/{series}/{run}/timeline", s.timeline)
	routes.HandleFunc("GET /runs/{path...}", s.file)
	routes.HandleFunc("GET /"+failurerecord.DirEvidence+"/{path...}", s.evidence)
	return guarded(host, routes), nil
}

type server struct {
	results string
	runs    fs.FS // rooted, so that neither paths nor links can escape it
}

// guarded rejects requests for unknown host names, and sets the security headers.
func guarded(host string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked := r.Host
		if name, _, err := net.SplitHostPort(asked); err == nil {
			asked = name
		}
		if net.ParseIP(strings.Trim(asked, "[]")) == nil && !strings.EqualFold(asked, "localhost") &&
			(host == "" || !strings.EqualFold(asked, host)) {
			http.Error(w, "unknown host name: use the IP address, or start the server with --listen NAME:PORT",
				http.StatusMisdirectedRequest)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		next.ServeHTTP(w, r)
	})
}

func (s *server) list(w http.ResponseWriter, _ *http.Request) {
	runs, err := archive.List(s.results)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	show(w, "list", newList(s.results, runs, true))
}

func (s *server) compare(w http.ResponseWriter, r *http.Request) {
	var sets [2][]archive.Run
	for i, side := range []string{"a", "b"} {
		run, err := archive.Find(s.results, r.FormValue(side))
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		sets[i] = []archive.Run{run}
	}
	rows, err := archive.Compare(sets[0], sets[1])
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	show(w, "compare", newComparison(sets[0][0], sets[1][0], rows))
}

// redirectToReport redirects to the report of a run. The location is relative, like all links on the pages, so that
// the server works below any path prefix of a reverse proxy. http.Redirect would make it absolute.
func redirectToReport(w http.ResponseWriter, r *http.Request, run string) {
	root := strings.Repeat("../", strings.Count(r.URL.EscapedPath(), "/")-1)
	w.Header().Set("Location", root+(&url.URL{Path: path.Join("runs", run, "report.html")}).EscapedPath())
	w.WriteHeader(http.StatusFound)
}

// file serves a file of a run.
func (s *server) file(w http.ResponseWriter, r *http.Request) {
	name := path.Clean(r.PathValue("path"))
	info, err := fs.Stat(s.runs, name)
	if errors.Is(err, fs.ErrNotExist) || err != nil {
		http.NotFound(w, r)
		return
	}
	if info.IsDir() {
		redirectToReport(w, r, name)
		return
	}
	serveFile(w, r, s.runs, name)
}

// evidence serves a file of a reproducer.
func (s *server) evidence(w http.ResponseWriter, r *http.Request) {
	root, err := os.OpenRoot(filepath.Join(s.results, failurerecord.DirEvidence))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer root.Close()
	name := path.Clean(r.PathValue("path"))
	if info, err := fs.Stat(root.FS(), name); err != nil || !info.Mode().IsRegular() {
		http.NotFound(w, r)
		return
	}
	serveFile(w, r, root.FS(), name)
}

// serveFile serves a file. The content type depends only on the extension, and is plain text for unknown ones.
func serveFile(w http.ResponseWriter, r *http.Request, files fs.FS, name string) {
	types := map[string]string{".html": "text/html; charset=utf-8", ".json": "application/json", ".svg": "image/svg+xml",
		".gz": "application/gzip"}
	kind, known := types[path.Ext(name)]
	if !known {
		kind = "text/plain; charset=utf-8"
	}
	w.Header().Set("Content-Type", kind)
	http.ServeFileFS(w, r, files, name)
}
