package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
)

// reconfigurable lists the stores with a membership API. Their first node accepts a change only while it reaches a
// majority. The first store is the correct one.
var reconfigurable = []guarantee{
	{"reconfigures", "is correct, and can change its members", record.Pass, "swap,shrink", "registers", alike},
	{"pretends-to-reconfigure", "lists changed members, but counts the votes of the original ones", record.Inconclusive,
		"swap", "registers", alike},
	{"removed-members-vote", "keeps counting a removed member toward its quorum", record.Inconclusive, "swap",
		"registers", alike},
	{"pretends-to-remove", "lists one member fewer, but keeps counting its vote", record.Inconclusive, "shrink",
		"registers", alike},
}

func hasMembershipAPI(lie string) bool {
	return slices.ContainsFunc(reconfigurable, func(p guarantee) bool { return p.lie == lie })
}

// A roster is the first node's view of the members, by address. It is not durable, so these stores must not be killed.
type roster struct {
	lie            string
	mu             sync.Mutex
	listed, voting map[string]bool
}

func newRoster(lie string, peers []string) *roster {
	r := &roster{lie: lie, listed: map[string]bool{}}
	for _, peer := range peers {
		if u, err := url.Parse(peer); err == nil {
			r.listed[u.Hostname()] = true
		}
	}
	r.voting = maps.Clone(r.listed)
	return r
}

// ServeHTTP adds and removes the members in the query, and lists the result.
func (r *roster) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if added := request.FormValue("add"); added != "" {
		r.listed[added], r.voting[added] = true, true
		if r.lie == "pretends-to-reconfigure" && len(r.voting) > 3 {
			delete(r.voting, added)
		}
	}
	removed := request.FormValue("remove")
	if delete(r.listed, removed); r.lie == "reconfigures" {
		delete(r.voting, removed)
	}
	fmt.Fprint(w, strings.Join(slices.Collect(maps.Keys(r.listed)), " "))
}

// hasQuorum reports whether a majority of the voters responds. A nil roster needs no quorum.
func (r *roster) hasQuorum() bool {
	if r == nil {
		return true
	}
	r.mu.Lock()
	voters := slices.Collect(maps.Keys(r.voting))
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), patience/2)
	defer cancel()
	responded := make(chan bool, len(voters))
	for _, address := range voters {
		go func() {
			_, err := get(ctx, fmt.Sprintf("http://%s:%d/members", address, cluster.ClientPort))
			responded <- err == nil
		}()
	}
	votes := 0
	for range voters {
		if <-responded {
			if votes++; 2*votes > len(voters) {
				return true
			}
		}
	}
	return false
}

func get(ctx context.Context, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := asker.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

var _ cluster.Administered = system{}

// AddedFirst implements cluster.Administered.
func (system) AddedFirst() bool { return false }

// Farewell implements cluster.Administered. It keeps coup from removing the leader, which cannot be replaced.
func (system) Farewell() string { return "removed from the cluster" }

// Administer implements cluster.Administered. All requests go to the first node.
func (s system) Administer(nodes []cluster.Node) cluster.Administrator {
	if !hasMembershipAPI(s.lie) {
		return nil
	}
	send := func(ctx context.Context, query string) (string, error) {
		return get(ctx, nodes[0].ClientURL+"/members?"+query)
	}
	change := func(verb string) func(ctx context.Context, _, member cluster.Node) error {
		return func(ctx context.Context, _, member cluster.Node) error {
			_, err := send(ctx, verb+"="+member.Address)
			return err
		}
	}
	api := systems.Membership{LinearizableList: true, Add: change("add"), Remove: change("remove"),
		List: func(ctx context.Context, _ cluster.Node) (voters, learners []string, err error) {
			listed, err := send(ctx, "")
			return strings.Fields(listed), nil, err
		}}
	return api.Administer(nodes)
}
