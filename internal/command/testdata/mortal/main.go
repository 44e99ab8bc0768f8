// Command mortal is a correct single-node key-value store that exits on its own in various ways. Its arguments are a
// mode, a data directory and an address. The modes are:
//
//	lives     never exits
//	refuses   does not start on data from an earlier process
//	stumbles  like refuses, but only on the first attempt of each restart
//	quits     exits a few seconds after each start
//	leaves    like quits, but only once, and with exit code 0
//	unable    never starts
//	fragile   does not start again if its first start was interrupted
//	logs      also describes each write in server.log, in its working directory
//	replays   like logs, but recovers from that file, which it never syncs
//
// With "parent" before the mode, it runs under a parent process that restarts it. With "workers", it also keeps
// starting short-lived children. With the single argument "client", it is the client program.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

func main() {
	words := os.Args[1:]
	if words[0] == "client" {
		client()
		return
	}
	if words[0] == "parent" {
		for {
			child := exec.Command("/proc/self/exe", words[1:]...)
			child.Stdout, child.Stderr = os.Stdout, os.Stderr
			_ = child.Run()
		}
	}
	if words[0] == "workers" {
		words = words[1:]
		go func() {
			for {
				_ = exec.Command("/proc/self/exe", "nothing").Run()
			}
		}()
	}
	switch words[0] {
	case "nothing":
		time.Sleep(200 * time.Millisecond)
	case "unable":
		end(127, "error while loading shared libraries: libnothing.so.3")
	default:
		serve(words[0], words[1], words[2])
	}
}

// end prints a message and exits.
func end(code int, why string) {
	fmt.Println(why)
	os.Exit(code)
}

// initialize takes an existing directory as proof that the file in it exists.
func initialize(dir string) {
	version := filepath.Join(dir, "version")
	if os.Mkdir(dir, 0o755) == nil {
		_ = os.WriteFile(version, nil, 0o644)
	}
	if _, err := os.Stat(version); err != nil {
		end(1, err.Error())
	}
}

type change struct{ Key, Value string }

const message = "the client has set %q to %q\n"

// replay returns the values that server.log describes.
func replay() map[string]string {
	values := map[string]string{}
	text, _ := os.ReadFile("server.log")
	for line := range strings.Lines(string(text)) {
		var c change
		if _, err := fmt.Sscanf(line, message, &c.Key, &c.Value); err == nil {
			values[c.Key] = c.Value
		}
	}
	return values
}

func serve(how, dir, at string) {
	if how == "fragile" {
		initialize(filepath.Join(dir, "tables"))
	}
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		end(1, err.Error())
	}
	values := map[string]string{}
	for lines := json.NewDecoder(log); ; {
		var c change
		if lines.Decode(&c) != nil {
			break
		}
		values[c.Key] = c.Value
	}
	var messages io.Writer = io.Discard
	if how == "replays" {
		values = replay()
	}
	if how == "logs" || how == "replays" {
		if messages, err = os.OpenFile("server.log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644); err != nil {
			end(1, err.Error())
		}
	}
	again := len(values) > 0
	if again && how == "refuses" {
		end(1, "the log has a gap that cannot be")
	}
	if again && how == "stumbles" {
		mark := filepath.Join(dir, "stumbled")
		if os.Remove(mark) != nil {
			_ = os.WriteFile(mark, nil, 0o644)
			end(1, "an old lock is in the way, and now removed")
		}
	}
	if how == "quits" {
		time.AfterFunc(4*time.Second, func() { end(3, "enough for now") })
	}
	if how == "leaves" && os.Mkdir(filepath.Join(dir, "left"), 0o755) == nil {
		time.AfterFunc(4*time.Second, func() { end(0, "enough for now") })
	}
	var mu sync.Mutex
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		held, found := values[r.URL.Path]
		switch {
		case r.Method == "GET" && !found:
			w.WriteHeader(http.StatusNotFound)
		case r.Method == "GET":
			fmt.Fprint(w, held)
		case r.Method == "POST" && (!found || held != r.FormValue("old")):
			w.WriteHeader(http.StatusConflict)
		default:
			c := change{r.URL.Path, string(body)}
			if json.NewEncoder(log).Encode(c) != nil || log.Sync() != nil {
				end(1, "the write may be lost")
			}
			fmt.Fprintf(messages, message, c.Key, c.Value)
			values[c.Key] = c.Value
		}
	})
	listener, err := net.Listen("tcp", at)
	if err != nil {
		end(1, err.Error())
	}
	end(1, http.Serve(listener, nil).Error())
}

type request struct {
	Op, Key, URL string
	Value        json.RawMessage
	Timeout      float64
}

func client() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			end(1, err.Error())
		}
		answer, _ := json.Marshal(sendRequest(r))
		fmt.Println(string(answer))
	}
}

func sendRequest(r request) map[string]any {
	method, url, value := http.MethodGet, r.URL+"/"+r.Key, string(r.Value)
	switch r.Op {
	case "hello":
		return map[string]any{"result": "ok"}
	case "write":
		method = http.MethodPut
	case "cas":
		var pair [2]json.RawMessage
		_ = json.Unmarshal(r.Value, &pair)
		method, url, value = http.MethodPost, url+"?old="+string(pair[0]), string(pair[1])
	}
	asked, err := http.NewRequest(method, url, strings.NewReader(value))
	if err != nil {
		return map[string]any{"result": "fail", "error": err.Error()}
	}
	response, err := (&http.Client{Timeout: time.Duration(r.Timeout * float64(time.Second))}).Do(asked)
	if err != nil {
		var failed *net.OpError
		if errors.As(err, &failed) && failed.Op == "dial" {
			return map[string]any{"result": "fail", "error": "refused"}
		}
		return map[string]any{"result": "info", "error": "no answer"}
	}
	defer response.Body.Close()
	held, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return map[string]any{"result": "info", "error": "half an answer"}
	case response.StatusCode == http.StatusNotFound:
		return map[string]any{"result": "ok", "value": nil}
	case response.StatusCode == http.StatusConflict:
		return map[string]any{"result": "fail", "error": "another value", "mismatch": true}
	case r.Op == "read":
		return map[string]any{"result": "ok", "value": json.RawMessage(held)}
	}
	return map[string]any{"result": "ok"}
}
