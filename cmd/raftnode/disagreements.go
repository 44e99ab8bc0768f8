package main

import (
	"fmt"
	"maps"
	"slices"

	"coup/raftnode/raft"
)

// disagreements describes the conflicts between the command line and the stored configuration, which takes precedence.
// The flags from a node's first start easily become outdated after membership changes.
func (s settings) disagreements(c raft.Configuration) (found []string) {
	for _, id := range slices.Sorted(maps.Keys(s.peers)) {
		place, stored := s.peers[id].String(), c.Addresses[id]
		switch {
		case !c.Contains(id) && id != s.id:
			found = append(found, fmt.Sprintf("--peers names %s, which is not a member", id))
		case stored != "" && stored != place && id != s.id:
			found = append(found, fmt.Sprintf("--peers lists %s at %s, but the configuration lists it at %s", id, place, stored))
		}
	}
	for _, id := range c.Members() {
		if _, named := s.peers[id]; !named && id != s.id {
			found = append(found, fmt.Sprintf("%s is a member, but is missing from --peers", id))
		}
	}
	if stored := c.Addresses[s.id]; stored != "" && stored != s.self.String() {
		found = append(found,
			fmt.Sprintf("this node advertises %s, but the configuration lists %s; to correct it, run raftnode move %s=%[1]s",
				s.self, stored, s.id))
	}
	if c.Contains(s.id) && c.IsReadOnly(s.id) != (len(s.upstreams) > 0) {
		part := map[bool]string{true: "a read-only peer", false: "none"}[c.IsReadOnly(s.id)]
		found = append(found, fmt.Sprintf("--read-only disagrees with the configuration, in which this node is %s",
			part))
	}
	return found
}
