package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

var server = &couptest.Server{
	SystemName: "my-store", Ask: ask,
	Membership: &systems.Membership{List: listMembers, Add: addMember, Remove: removeMember, LinearizableList: true},
	Arguments: func(l cluster.Launch) []string {
		var peers []string
		for _, p := range l.Peers {
			if l.Begins == cluster.Bootstrap {
				peers = append(peers, p.Address)
			}
		}
		return []string{"-name", l.Address, "-data", l.Data, "-peers", strings.Join(peers, " ")}
	},
}

// TestSimulated runs the nodes in this process, repeatedly and in virtual time.
func TestSimulated(t *testing.T) {
	mistake := os.Getenv("MISTAKE")
	node := &options{unsynced: mistake == "unsynced", stale: mistake == "stale"}
	budget, _ := time.ParseDuration(os.Getenv("BUDGET"))
	couptest.Simulate(t, couptest.Plan{System: server, Budget: budget}, node.start)
}

// TestMistakesAreFound checks that the same test finds common bugs.
func TestMistakesAreFound(t *testing.T) {
	for _, mistake := range []string{"unsynced", "stale"} {
		t.Run(mistake, func(t *testing.T) {
			again := exec.Command(os.Args[0], "-test.run=^TestSimulated$")
			again.Env = append(os.Environ(), "MISTAKE="+mistake, "BUDGET=5m")
			if out, err := again.CombinedOutput(); err == nil || !strings.Contains(string(out), "not linearizable") {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// TestProcesses runs the nodes as real processes.
func TestProcesses(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	server.Path = filepath.Join(t.TempDir(), "store")
	if out, err := exec.Command("go", "build", "-o", server.Path, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	couptest.Test(t, couptest.Plan{System: server})
}

// ask performs one operation.
func ask(ctx context.Context, at string, op workload.Op) (history.Value, error) {
	method, query, body := "GET", "", ""
	switch value := op.Value.(type) {
	case history.Int: // a write
		method, body = "PUT", fmt.Sprint(value)
	case history.Pair: // a compare-and-set
		method, query, body = "POST", fmt.Sprintf("?old=%d", value[0]), fmt.Sprint(value[1])
	}
	// No redirect is followed, because the history records the operation at this node.
	text, err := request(ctx, 1, method, at, op.Key+query, body)
	if text == "" || err != nil {
		return nil, err
	}
	held, err := strconv.ParseInt(text, 10, 64)
	return history.Int(held), err
}

func listMembers(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
	text, err := request(ctx, 3, "POST", at.ClientURL, "members/", "")
	return strings.Fields(text), nil, err
}

func addMember(ctx context.Context, at, member cluster.Node) error {
	_, err := request(ctx, 3, "POST", at.ClientURL, "members/?add="+url.QueryEscape(member.Address), "")
	return err
}

func removeMember(ctx context.Context, at, member cluster.Node) error {
	_, err := request(ctx, 3, "POST", at.ClientURL, "members/?remove="+url.QueryEscape(member.Address), "")
	return err
}

// request tries up to the given number of nodes. A node that is not the leader does nothing and names the leader.
func request(ctx context.Context, nodes int, method, at, path, body string) (string, error) {
	for range nodes {
		request, err := http.NewRequestWithContext(ctx, method, at+"/"+path, strings.NewReader(body))
		if err != nil {
			return "", couptest.Failed(err)
		}
		response, err := http.DefaultClient.Do(request)
		if refused := (*net.OpError)(nil); errors.As(err, &refused) && refused.Op == "dial" {
			return "", couptest.Failed(err) // no connection, so nothing was sent
		}
		if err != nil {
			return "", err // the outcome is unknown
		}
		content, err := io.ReadAll(response.Body)
		response.Body.Close()
		text := strings.TrimSpace(string(content))
		switch {
		case err != nil:
			return "", err
		case response.StatusCode == http.StatusMisdirectedRequest:
			to, err := url.Parse(at)
			if err != nil {
				return "", couptest.Failed(err)
			}
			at = fmt.Sprintf("http://%s:%s", text, to.Port())
		case response.StatusCode == http.StatusServiceUnavailable:
			return "", couptest.Failed(errors.New(text))
		case response.StatusCode == http.StatusConflict:
			return "", couptest.ErrMismatch
		case response.StatusCode == http.StatusNotFound:
			return "", nil
		case response.StatusCode != http.StatusOK:
			return "", fmt.Errorf("%s: %s", response.Status, text)
		default:
			return text, nil
		}
	}
	return "", couptest.Failed(errors.New("no node that was asked leads"))
}
