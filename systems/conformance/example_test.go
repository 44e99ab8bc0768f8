package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/systems/conformance"
	"coup/workload"
)

// Start one node of your system, and let the kit test your client against it. A correct client has no problems.
func ExampleKit_Problems() {
	var values sync.Map
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			if value, err := io.ReadAll(r.Body); err == nil {
				values.Store(r.URL.Path, string(value))
			}
		} else if value, ok := values.Load(r.URL.Path); ok {
			fmt.Fprint(w, value)
		}
	}))
	defer node.Close()

	system := &systems.Server{SystemName: "store", Ask: perform}
	kit := conformance.Kit{
		URL:   node.URL,
		NoCAS: true,
		Connect: func(nodes func() []cluster.Node) (systems.Connection, error) {
			return system.Connect(systems.Settings{}, nodes)
		},
	}
	problems, err := kit.Problems(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("problems: %q\n", problems)
	// Output: problems: []
}

// perform is the client under test. It reports a failure only if no connection was made. After any other error, the
// outcome of a write is unknown.
func perform(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	method, body := http.MethodGet, ""
	if op.F == history.Write {
		method, body = http.MethodPut, fmt.Sprint(op.Value)
	}
	request, err := http.NewRequestWithContext(ctx, method, url+"/"+op.Key, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return nil, systems.Failed(err)
	} else if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", response.Status)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil || len(text) == 0 {
		return nil, err // a write, or a read of an absent key, has no value
	}
	value, err := strconv.Atoi(string(text))
	return history.Int(value), err
}
