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

// mostKeys are told at once.
const mostKeys = 1000

// page takes the rest of a request for keys that begin alike, or for those that come after the ones that the client was
// told last.
func (p *parser) page(prefix string, more bool) operation {
	limit, how := mostKeys, replica.Linearizable
	if p.isNumber() {
		limit = p.number("how many keys", 1, mostKeys)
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

// listed are keys for people, each with its value and the entry that wrote it.
func listed(page api.KeyList) string {
	var all []string
	for _, k := range page.Keys {
		all = append(all, fmt.Sprintf("%s=%s@%d", k.Key, k.Value, k.Revision))
	}
	return strings.Join(all, " ")
}
