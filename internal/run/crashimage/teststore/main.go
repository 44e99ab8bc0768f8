// Command teststore is a store of registers that keeps a log on its first node, for the tests of package crashimage.
// Its first argument selects a bug.
//
// Those tests start it thousands of times, so it imports only the standard library.
package main

import (
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

func main() {
	a := os.Args
	if len(a) != 7 {
		log.Fatal("usage: teststore BEHAVIOR DATA OUTSIDE ADDRESS FIRST_ADDRESS :PORT")
	}
	serve(a[1], a[2], a[3], a[4], a[5], a[6])
}

// lateDamage is how long after its start a store with a late behavior shows its damage.
const lateDamage = 4 * time.Second

func must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		log.Fatal(err)
	}
}

// follower returns the handler of a node other than the first. If the behavior begins with "follower-", it forwards
// requests, and keeps the value of a write in the file pending meanwhile. A crash may leave that behind.
func follower(behavior, pending, first string) http.HandlerFunc {
	_, missing := os.Stat(pending)
	damaged := missing == nil
	target, err := url.Parse(first)
	must(err)
	return func(w http.ResponseWriter, r *http.Request) {
		switch write := r.URL.RawQuery != ""; {
		case !strings.HasPrefix(behavior, "follower-"):
			http.Redirect(w, r, first+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		case damaged && behavior == "follower-refuses-reads" && !write,
			damaged && behavior == "follower-refuses-writes" && write:
			http.Error(w, "stuck", http.StatusServiceUnavailable)
		case damaged && behavior == "follower-is-empty-until-a-write" && !write:
		default:
			if write {
				damaged = damaged && behavior != "follower-is-empty-until-a-write"
				must(os.WriteFile(pending, []byte(r.URL.RawQuery), 0o644))
				defer func() { must(os.Remove(pending)) }()
			}
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
		}
	}
}

// serve runs a node. Any other than the first redirects to that one, and exits if it is not there.
func serve(behavior, dir, outside, address, first, port string) {
	if address != first {
		for try := 0; ; try++ {
			if _, err := net.DialTimeout("tcp", first+port, 20*time.Millisecond); err == nil {
				must(os.WriteFile(dir+"/joined", nil, 0o644))
				must(http.ListenAndServe(port, follower(behavior, dir+"/pending", "http://"+first+port)))
			} else if try == 2 && behavior == "impatient" {
				log.Fatal("error: the first node is not there")
			} else if behavior != "impatient" {
				time.Sleep(100 * time.Millisecond) // a node that is never idle runs for maxAlone
			}
		}
	}
	work, err := os.Getwd()
	if behavior == "unsynced-with-journal" {
		must(os.MkdirAll("journal", 0o755))
	}
	if must(err, os.Chdir(dir)); behavior == "outside" {
		must(os.Chdir(outside))
	}
	_, err = os.Stat("log.tmp")
	damaged := err == nil // a crash has interrupted a compaction
	if damaged && behavior == "refuses" {
		log.Fatal("error: log.tmp is in the way")
	}
	if _, err := os.Stat("poison"); err == nil {
		log.Fatal("panic: the files are poisoned")
	}
	if behavior == "forgets-and-logs" {
		if _, err := os.Stat("checkpoint"); err != nil {
			_ = os.Remove("log")
		}
	}
	values := map[string]string{}
	text, missing := os.ReadFile("log")
	for line := range strings.Lines(string(text)) {
		if line == "torn\n" {
			break
		}
		if key, value, ok := strings.Cut(line, "="); ok && strings.HasSuffix(value, "\n") && !strings.Contains(line, "\x00") {
			values[key] = strings.TrimSpace(value)
		}
	}
	rewrite := func(name string) *os.File {
		file, err := os.Create(name)
		for key, value := range values {
			must(err)
			_, err = fmt.Fprintf(file, "%s=%s\n", key, value)
		}
		root, failed := os.Open(".")
		must(err, failed, file.Sync(), os.Rename(name, "log"), root.Sync(), root.Close())
		return file
	}
	name := "log.tmp"
	if behavior == "in-place" && missing == nil {
		name = "log"
	}
	var mu sync.Mutex
	firstRead := sync.OnceValue(time.Now)
	file, writes := rewrite(name), 0
	if damaged && behavior == "survives-a-crash" {
		fmt.Fprintln(os.Stderr, "panic: a helper has met an old file\n\ngoroutine 7 [running]:\nmain.helper()")
	}
	if damaged && behavior == "hides-later-writes" {
		_, err := file.WriteString("torn\n")
		must(err)
	}
	if damaged {
		time.AfterFunc(lateDamage, func() { // like a background task
			mu.Lock()
			defer mu.Unlock()
			switch behavior {
			case "late-crash":
				log.Fatal("panic: the compaction has met an old file")
			case "late-loss":
				clear(values)
			}
		})
	}
	must(http.ListenAndServe(port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		key, value := r.URL.Path[1:], r.URL.RawQuery
		if value == "" {
			if !damaged || behavior != "serves-too-early" || time.Since(firstRead()) > time.Second {
				fmt.Fprint(w, values[key])
			}
			return
		}
		switch {
		case damaged && behavior == "write-crashes":
			log.Fatal("panic: the log is closed")
		case damaged && behavior == "write-exits":
			log.Fatal("the log is full")
		case damaged && behavior == "write-is-dropped":
			return
		case damaged && behavior == "write-is-refused":
			http.Error(w, "read-only", http.StatusServiceUnavailable)
			return
		case damaged && behavior == "write-destroys" && writes == 0 && len(values) > 0:
			clear(values)
		}
		_, err := fmt.Fprintf(file, "%s=%s\n", key, value)
		if must(err); !strings.HasPrefix(behavior, "unsynced") {
			must(file.Sync())
		}
		switch {
		case behavior == "poisoned" && value == "5": // as if a fault had done that, until a later write repairs it
			must(os.WriteFile("poison", nil, 0o644))
		case behavior == "poisoned" && value == "15":
			_ = os.Remove("poison") // an image may lack it
		case behavior == "unsynced-with-journal" && value == "15":
			must(os.WriteFile(work+"/journal/1", nil, 0o644))
		case behavior == "forgets-and-logs" && value == "15":
			must(os.WriteFile("checkpoint", nil, 0o644), os.WriteFile(outside+"/status", nil, 0o644))
		case behavior == "outside":
			must(os.WriteFile(dir+"/last-write", []byte(value), 0o644))
		}
		if values[key], writes = value, writes+1; writes%8 == 0 {
			must(file.Close())
			file = rewrite("log.tmp")
		}
	})))
}
