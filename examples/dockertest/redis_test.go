package dockertest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ory/dockertest/v3"

	"coup/couptest"
	"coup/history"
	"coup/workload"
)

// TestRedisSurvivesKillsInDocker checks that Redis keeps acknowledged writes while it is killed repeatedly.
func TestRedisSurvivesKillsInDocker(t *testing.T) {
	pool, err := dockertest.NewPool("")
	if err == nil {
		err = pool.Client.Ping()
	}
	if err != nil {
		t.Skip("no engine answers: ", err)
	}
	if _, err := pool.Client.InspectImage("redis:7"); err != nil {
		t.Skip("run `docker pull redis:7` first: ", err)
	}
	server, err := pool.RunWithOptions(&dockertest.RunOptions{
		Repository: "redis", Tag: "7",
		Cmd: []string{"redis-server", "--appendonly", "yes", "--appendfsync", "always", "--protected-mode", "no"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Purge(server) })

	couptest.Test(t, couptest.Plan{
		System:     &couptest.Server{SystemName: "redis", Port: 6379, Ask: ask},
		Containers: []string{server.Container.ID}, Faults: "kill-all", Duration: 15 * time.Second,
	})
}

// cas is a script that Redis runs atomically.
const cas = `if redis.call("get", KEYS[1]) == ARGV[1] then redis.call("set", KEYS[1], ARGV[2]) return 1 end return 0`

// ask performs one operation on a new connection.
func ask(ctx context.Context, at string, op workload.Op) (history.Value, error) {
	server, err := url.Parse(at)
	if err != nil {
		return nil, couptest.Failed(err)
	}
	connection, err := new(net.Dialer).DialContext(ctx, "tcp", server.Host)
	if err != nil {
		return nil, couptest.Failed(err) // nothing was sent
	}
	defer connection.Close()
	if end, bounded := ctx.Deadline(); bounded {
		_ = connection.SetDeadline(end)
	}
	words := []string{"GET", op.Key}
	switch value := op.Value.(type) {
	case history.Int: // a write
		words = []string{"SET", op.Key, fmt.Sprint(value)}
	case history.Pair: // a compare-and-set
		words = []string{"EVAL", cas, "1", op.Key, fmt.Sprint(value[0]), fmt.Sprint(value[1])}
	}
	request := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := connection.Write([]byte(request)); err != nil {
		return nil, err // the outcome is unknown
	}
	answers := bufio.NewReader(connection)
	line, err := answers.ReadString('\n')
	if err != nil {
		return nil, err
	}
	switch line = strings.TrimSpace(line); {
	case strings.HasPrefix(line, "-LOADING"):
		return nil, couptest.Failed(errors.New(line))
	case strings.HasPrefix(line, "-"):
		return nil, errors.New(line)
	case line == ":0":
		return nil, couptest.ErrMismatch
	case op.F != history.Read, line == "$-1": // success, or the key is absent
		return nil, nil
	}
	text, err := answers.ReadString('\n')
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return history.Int(number), err
}
