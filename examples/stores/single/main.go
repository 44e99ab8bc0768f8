// Command single is a correct key-value store with one node and no replication. coup must report a pass for it.
//
//	GET /KEY            returns the value, or 404
//	PUT /KEY            stores the request body
//	POST /KEY?old=OLD   stores the request body if the value is OLD, and otherwise returns 409
package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
)

func main() {
	listen := flag.String("listen", ":8080", "address to serve at")
	path := flag.String("log", "store.log", "file that keeps every write")
	flag.Parse()
	file, err := os.OpenFile(*path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	var mu sync.Mutex
	values := map[string]string{}
	text, err := io.ReadAll(file)
	if err != nil {
		log.Fatal(err)
	}
	// A power loss can leave a part of the last line, which the next write must not continue.
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	if err := file.Truncate(int64(len(text))); err != nil || file.Sync() != nil {
		log.Fatal("the log cannot be repaired: ", err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if key, value, whole := strings.Cut(line, "="); whole {
			values[key] = value
		}
	}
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
			if _, err := fmt.Fprintf(file, "%s=%s\n", key, value); err != nil || file.Sync() != nil {
				log.Fatal("the write may be lost: ", err)
			}
			values[key] = value
		}
	})
	log.Fatal(http.ListenAndServe(*listen, nil))
}
