// Command node stands in for raftnode in tests of environments. It takes the same flags, serves HTTP, counts its starts
// in its data directory, and exits on request.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// logLife adds a line to an action log.
func logLife(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = f.WriteString("begins\n")
	}
	return err
}

// command implements "say CODE TEXT", which tests run as a command inside a node.
func command(arguments []string) {
	if arguments[0] == "hang" {
		time.Sleep(time.Hour)
	}
	fmt.Println(arguments[1], os.Getenv("COLOUR"))
	fmt.Fprintln(os.Stderr, "a complaint")
	code, _ := strconv.Atoi(arguments[0])
	os.Exit(code)
}

func main() {
	if len(os.Args) > 2 && os.Args[1] == "say" {
		command(os.Args[2:])
	}
	if len(os.Args) > 2 && os.Args[1] == "write" { // a job that prepares a file
		if err := logLife(os.Args[2]); err != nil {
			panic(err)
		}
		return
	}
	id := flag.String("id", "", "")
	listen := flag.String("listen-http", "", "")
	flag.String("listen-bus", "", "")
	flag.String("listen-gossip", "", "")
	flag.String("advertise", "", "")
	peers := flag.String("peers", "", "")
	flag.Bool("bootstrap", false, "")
	join := flag.Bool("join", false, "")
	data := flag.String("data", "", "")
	lose := flag.Bool("unsafe-lose-unsynced", false, "")
	flag.String("log-format", "", "")
	stop := flag.Int("stop-code", 0, "")
	extra := flag.String("extra", "", "")
	actions := flag.String("action-log", "", "")
	flag.Parse()

	if *actions != "" {
		if err := logLife(*actions); err != nil {
			fmt.Println("cannot log what I do:", err)
			os.Exit(4)
		}
	}
	if _, err := os.Stat(filepath.Join(*data, "fatal")); err == nil {
		fmt.Println("the data directory is damaged")
		os.Exit(6)
	}
	lives := filepath.Join(*data, "lives")
	f, err := os.OpenFile(lives, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = f.WriteString("x")
	}
	if err != nil {
		fmt.Println("cannot count my lives:", err)
		os.Exit(4)
	}
	fmt.Println("node", *id, "begins")
	http.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		seen, _ := os.ReadFile(lives)
		_ = json.NewEncoder(w).Encode(map[string]any{
			"id": *id, "lives": len(seen), "peers": *peers, "lose": *lose, "extra": *extra, "join": *join,
		})
	})
	http.HandleFunc("GET /fetch", func(w http.ResponseWriter, r *http.Request) {
		client := http.Client{Timeout: 500 * time.Millisecond}
		response, err := client.Get(r.URL.Query().Get("url"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		response.Body.Close()
	})
	// POST /write?file=NAME&sync=true
	http.HandleFunc("POST /write", func(w http.ResponseWriter, r *http.Request) {
		f, err := os.Create(filepath.Join(*data, r.FormValue("file")))
		if err == nil {
			_, err = f.WriteString("written")
		}
		if err == nil && r.FormValue("sync") != "" {
			err = f.Sync()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	http.HandleFunc("POST /sync", func(http.ResponseWriter, *http.Request) { syscall.Sync() })
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGTERM)
	go func() {
		<-told
		fmt.Println("node", *id, "was told to stop")
		os.Exit(*stop)
	}()
	http.HandleFunc("POST /crash", func(http.ResponseWriter, *http.Request) {
		fmt.Println("panic: the test asked for it")
		os.Exit(7)
	})
	fmt.Println(http.ListenAndServe(*listen, nil))
	os.Exit(5)
}
