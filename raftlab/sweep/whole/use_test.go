package whole

import (
	"bufio"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// inUse lists the metrics of the resources that a node holds for clients and peers, with the value that each must
// return to when the only request is for metrics.
var inUse = map[string]float64{
	"client_connections": 1, "client_requests": 1, "client_streams": 0, "client_bytes": 0, "client_list_watches": 0,
	"queued_requests": 0, "queued_messages": 0, "queued_bytes": 0,
	"bus_pending_requests": 0, "bus_pending_bytes": 0,
	"sessions": 0, "session_bytes": 0, "searches": 0,
}

// givesBackWithin is how long a session may outlive its client.
const givesBackWithin = 2 * time.Minute

// givesBack checks that nodes release all resources after the clients are gone. Nodes always have short-lived traffic
// between them, so each metric only has to reach its idle value once.
func (w *world) givesBack() {
	for _, n := range w.nodes {
		left, until := maps.Clone(inUse), time.Now().Add(givesBackWithin)
		for wait := 100 * time.Millisecond; ; wait += wait / 2 {
			is := w.metrics(n)
			maps.DeleteFunc(left, func(name string, most float64) bool {
				now, told := is["raftnode_"+name]
				return told && now <= most
			})
			if len(left) == 0 {
				break
			}
			if time.Now().After(until) {
				for name := range left {
					left[name] = is["raftnode_"+name]
				}
				w.fail("all clients of %s are gone, and it still has %v", n.id, left)
				return
			}
			time.Sleep(wait)
		}
	}
}

// metrics returns a node's unlabeled metrics.
func (w *world) metrics(n *node) map[string]float64 {
	c := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true,
		DialContext: w.net.Dial("clients")}}
	found := map[string]float64{}
	answer, err := c.Get(clientURL("http", n.id) + "/metrics")
	if err != nil {
		return found
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if number, err := strconv.ParseFloat(value, 64); err == nil && strings.HasPrefix(name, "raftnode_") {
			found[name] = number
		}
	}
	return found
}
