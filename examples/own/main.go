// Command own shows how to build a version of coup that tests your own server. It has all of coup's commands, so `go
// run . run --faults kill-all` works like `coup run`. Copy this directory, and change the server's command line and the
// client function.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"coup"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// server describes the system under test. Path is looked up as in a shell.
var server = &coup.Server{
	SystemName: "my-server", Path: "./single", Ask: ask,
	Arguments: func(l cluster.Launch) []string {
		return []string{"-listen", fmt.Sprintf(":%d", cluster.ClientPort), "-log", filepath.Join(l.Data, "store.log")}
	},
}

func main() { coup.Main(server) }

// ask executes one operation through the server's HTTP API.
func ask(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	method, query, body := "GET", "", ""
	switch value := op.Value.(type) {
	case history.Int: // a write
		method, body = "PUT", fmt.Sprint(value)
	case history.Pair: // a compare-and-set
		method, query, body = "POST", fmt.Sprintf("?old=%d", value[0]), fmt.Sprint(value[1])
	}
	request, err := http.NewRequestWithContext(ctx, method, url+"/"+op.Key+query, strings.NewReader(body))
	if err != nil {
		return nil, coup.Failed(err)
	}
	response, err := http.DefaultClient.Do(request)
	if refused := (*net.OpError)(nil); errors.As(err, &refused) && refused.Op == "dial" {
		return nil, coup.Failed(err) // no connection, so nothing was sent
	}
	if err != nil {
		return nil, err // the outcome is unknown
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusConflict:
		return nil, coup.ErrMismatch
	case response.StatusCode == http.StatusNotFound:
		return nil, nil
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s: %s", response.Status, answer)
	case op.F != history.Read:
		return nil, nil
	}
	var held history.Int
	_, err = fmt.Sscan(string(answer), &held)
	return held, err
}
