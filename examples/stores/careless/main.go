// Command careless is a key-value store with deliberately broken replication. A node acknowledges a write before
// replicating it, and serves reads from its own memory. It has the same API as command single. coup must report a
// violation for it.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"sync"
)

func main() {
	listen := flag.String("listen", ":8080", "address to serve at")
	peers := flag.String("peers", "", "URLs of all nodes, separated by commas")
	flag.Parse()
	var mu sync.Mutex
	values := map[string]string{}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		key, value := r.URL.Path[1:], string(body)
		held, found := values[key]
		switch {
		case r.Method == "GET" && !found:
			http.Error(w, "no such key", http.StatusNotFound)
		case r.Method == "GET":
			fmt.Fprint(w, held)
		case r.Method == "POST" && (!found || held != r.URL.Query().Get("old")):
			http.Error(w, "it holds "+held, http.StatusConflict)
		default:
			values[key] = value
			if r.Header.Get("Replica") == "" {
				go replicate(strings.Split(*peers, ","), key, value)
			}
		}
	})
	log.Fatal(http.ListenAndServe(*listen, nil))
}

// replicate sends a write to the other nodes, and ignores any errors.
func replicate(peers []string, key, value string) {
	for _, peer := range peers {
		request, err := http.NewRequest("PUT", peer+"/"+key, strings.NewReader(value))
		if err != nil {
			continue
		}
		request.Header.Set("Replica", "yes")
		if response, err := http.DefaultClient.Do(request); err == nil {
			response.Body.Close()
		}
	}
}
