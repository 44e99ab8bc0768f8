package etcd

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"coup/cluster"
)

const (
	// hashEvery is the distance between the revisions at which members are hashed under load. They never have the same
	// current revision for long, but all pass the same multiples.
	hashEvery = 256
	// hashedKeys limits the keys that a hash covers one by one. The others are only counted.
	hashedKeys = 1000
)

// A stateHash is a hash of a member's keys at a revision. Its zero value means that there is none.
type stateHash struct{ revision, hash uint64 }

// A replica is what is known of a member's keys.
type replica struct {
	current uint64 // the revision in its latest status
	tried   uint64 // the revision of the latest attempt to hash it
	hashed  stateHash
}

// due returns the revision to hash next, given the member's current one, or 0 if there is nothing new to hash.
func (r replica) due(current uint64) uint64 {
	revision := current
	if current != r.current {
		revision -= current % hashEvery
	}
	if revision <= r.tried && current >= r.current {
		return 0
	}
	return revision
}

// hashState returns the latest hash of a member that is at the revision current, and takes a new one if that is due.
func (c *connection) hashState(ctx context.Context, node cluster.Node, current uint64) stateHash {
	c.mu.Lock()
	r := c.replicas[node.ID]
	c.mu.Unlock()
	if revision := r.due(current); revision > 0 {
		r.tried, r.hashed = revision, c.hashKeys(ctx, node.ClientURL, revision)
	}
	r.current = current
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replicas[node.ID] = r
	return r.hashed
}

// hashKeys hashes the names, revisions and versions of a member's own copy of the keys at a revision. It returns no
// hash if the member is slow, or has compacted that revision.
//
// etcd's own hashes do not suit: Hash differs under load, HashKV depends on compaction, and learners serve neither.
func (c *connection) hashKeys(ctx context.Context, url string, revision uint64) stateHash {
	if end, limited := ctx.Deadline(); limited { // the status must still arrive in time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/2)
		defer cancel()
	}
	var reply struct {
		Count number `json:"count"`
		Keys  []struct {
			Key      []byte `json:"key"`
			Created  number `json:"create_revision"`
			Modified number `json:"mod_revision"`
			Version  number `json:"version"`
		} `json:"kvs"`
	}
	all := object{"key": []byte{0}, "range_end": []byte{0}, "revision": number(revision), "limit": number(hashedKeys),
		"serializable": true, "keys_only": true}
	if err := c.post(ctx, url, "/v3/kv/range", all, &reply); err != nil {
		return stateHash{}
	}
	digest := fnv.New64a()
	fmt.Fprintln(digest, reply.Count)
	for _, k := range reply.Keys {
		fmt.Fprintf(digest, "%q %d %d %d\n", k.Key, k.Created, k.Modified, k.Version)
	}
	return stateHash{revision, digest.Sum64()}
}
