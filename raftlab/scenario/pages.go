package scenario

import (
	"errors"
	"fmt"
	"strings"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
	"coup/raftnode/server"
)

// mostKeys is the default and maximum number of keys per page.
const mostKeys = 1000

// page parses the rest of a request to list the keys with a prefix or, if more is true, to fetch the client's next
// page.
func (p *parser) page(prefix string, more bool) operation {
	limit, how := mostKeys, replica.Linearizable
	if p.isNumber() {
		limit = p.number("a number of keys", 1, mostKeys)
	}
	if p.accept("by", "follower") {
		how = replica.Follower
	}
	return func(s *stage, who, node int) {
		c := s.clients[who]
		what := replica.Keys{Span: fsm.Prefixed(prefix), Limit: limit, Bytes: 1 << 20}
		if more {
			if !c.page.More {
				s.fail(errors.New("there are no more keys"))
				return
			}
			what.Listing, what.After = c.page.Listing, c.page.Keys[len(c.page.Keys)-1].Key
		}
		s.request(who, node, "read keys", func(done func(replica.Result, error)) error {
			return s.hand.Keys(node, what, how, func(r replica.Result, err error) {
				if err == nil && r.Code == fsm.OK {
					c.page, err = server.KeyList(r.Value, &api.Answer{})
					r.Value = listed(c.page)
				}
				done(r, err)
			})
		})
	}
}

// listed formats a page of keys for display, each as key=value@revision.
func listed(page api.KeyList) string {
	var all []string
	for _, k := range page.Keys {
		all = append(all, fmt.Sprintf("%s=%s@%d", k.Key, k.Value, k.Revision))
	}
	return strings.Join(all, " ")
}
