package etcd

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"coup/checker/record"
	"coup/cluster"
)

const (
	// hashEvery is the least distance between the revisions at which members are hashed under load. They never have the
	// same current revision for long, but all pass the same multiples.
	hashEvery = 256
	// keysPerRevision limits the cost of hashing under load: the distance doubles until it is this cheap.
	keysPerRevision = 4
	// maxPage is the most keys that one request reads.
	maxPage = 1000
)

// A stateHash is a hash of a member's keys and values at a revision. Its zero value means that there is none.
type stateHash struct {
	revision uint64
	hash     record.StateHash
}

// A scan is a hash in progress, which may take several polls.
//
// etcd's own hashes do not suit: Hash differs under load, HashKV depends on compaction, and learners serve neither.
type scan struct {
	revision uint64
	after    string // the last key that was read
	keys     uint64 // the number of keys that were read
	sum      uint64 // of their hashes
	page     uint64 // the number of keys to request next; 0 once the scan has ended
}

// A replica is what is known of a member's keys.
type replica struct {
	current uint64 // the revision in its latest status
	keys    uint64 // the number of keys in hashed
	hashed  stateHash
	scan    scan // the latest one
}

// due returns the revision at which to begin a new scan, given the member's current one, or 0 if none is due.
func (r replica) due(current uint64) uint64 {
	revision := current
	if current != r.current {
		distance := uint64(hashEvery)
		for distance*keysPerRevision < r.keys {
			distance *= 2
		}
		revision -= current % distance
	}
	if current > r.current && r.scan.page > 0 || current >= r.current && revision <= r.scan.revision {
		return 0
	}
	return revision
}

// hashState returns the latest hash of a member that is at the revision current, and works on the next one. Under load,
// it reads at most one page.
func (c *connection) hashState(ctx context.Context, node cluster.Node, current uint64) stateHash {
	if end, limited := ctx.Deadline(); limited { // the status must still arrive in time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/2)
		defer cancel()
	}
	c.mu.Lock()
	r := c.replicas[node.ID]
	c.mu.Unlock()
	if revision := r.due(current); revision > 0 {
		r.scan = scan{revision: revision, page: maxPage}
	}
	for r.scan.page > 0 {
		if err := c.hashPage(ctx, node.ClientURL, &r); err != nil || current != r.current {
			break
		}
	}
	r.current = current
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replicas[node.ID] = r
	return r.hashed
}

// hashPage adds the next page of a member's own copy of the keys to its scan.
func (c *connection) hashPage(ctx context.Context, url string, r *replica) error {
	var reply struct {
		More bool `json:"more"`
		Keys []struct {
			Key      []byte `json:"key"`
			Value    []byte `json:"value"`
			Created  number `json:"create_revision"`
			Modified number `json:"mod_revision"`
			Version  number `json:"version"`
		} `json:"kvs"`
	}
	s := &r.scan
	rest := object{"key": []byte(s.after + "\x00"), "range_end": []byte{0}, "revision": number(s.revision),
		"limit": number(s.page), "serializable": true}
	switch err := c.post(ctx, url, "/v3/kv/range", rest, &reply); {
	case errors.As(err, new(*refusal)): // the revision has been compacted
		s.page, r.hashed = 0, stateHash{}
		return err
	case err != nil: // the page may have been too large, or too slow
		s.page = max(s.page/2, 1)
		return err
	}
	for _, k := range reply.Keys {
		digest := fnv.New64a()
		fmt.Fprintf(digest, "%q %d %d %d\n", k.Key, k.Created, k.Modified, k.Version)
		digest.Write(k.Value)
		s.sum += digest.Sum64()
		s.keys++
		s.after = string(k.Key)
	}
	s.page = min(2*s.page, maxPage)
	if !reply.More || len(reply.Keys) == 0 {
		s.page, r.keys, r.hashed = 0, s.keys, stateHash{s.revision, record.NumericHash(s.sum)}
	}
	return nil
}
