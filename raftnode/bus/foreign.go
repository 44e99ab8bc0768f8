package bus

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"coup/raftnode/raft"
)

// keyCluster is the metadata key for the sender's cluster ID. A node that knows no cluster ID omits it.
const keyCluster = "coup-cluster"

// foreignFor is how long a node of another cluster is remembered after the last contact.
const foreignFor = time.Minute

// A foreigner is a node that has a peer's ID or address, but belongs to another cluster.
type foreigner struct {
	cluster uint64
	met     time.Time
}

// Join sets this node's cluster ID. Call it before any message is sent or received. From then on, streams to and from
// nodes of another cluster are rejected. 0 means unknown, and matches any cluster.
func (b *GRPC) Join(cluster uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cluster != 0 {
		b.cluster = cluster
	}
}

// Foreign returns the nodes that were recently rejected for belonging to another cluster, with their cluster IDs.
func (b *GRPC) Foreign() map[raft.NodeID]uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	found := make(map[raft.NodeID]uint64)
	for id, f := range b.foreign {
		if time.Since(f.met) < foreignFor {
			found[id] = f.cluster
		}
	}
	return found
}

// introduce adds this node's cluster ID to the outgoing metadata.
func (b *GRPC) introduce(ctx context.Context) context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cluster == 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, keyCluster, strconv.FormatUint(b.cluster, 10))
}

// welcome rejects a stream from a node of another cluster, and sends this node's cluster ID in the trailer.
func (b *GRPC) welcome(stream grpc.ServerStream, from raft.NodeID) error {
	said, _ := metadata.FromIncomingContext(stream.Context())
	theirs := clusterIn(said)
	b.mu.Lock()
	ours := b.cluster
	b.mu.Unlock()
	if theirs == 0 || ours == 0 || theirs == ours {
		return nil
	}
	b.meets(from, theirs)
	stream.SetTrailer(metadata.Pairs(keyCluster, strconv.FormatUint(ours, 10)))
	return status.Errorf(codes.PermissionDenied, "%s belongs to cluster %d, but %s belongs to cluster %d", b.o.ID, ours, from, theirs)
}

// refusedBy records a peer that rejected a stream because it belongs to another cluster.
func (b *GRPC) refusedBy(peer raft.NodeID, said metadata.MD, err error) {
	if theirs := clusterIn(said); theirs != 0 && status.Code(err) == codes.PermissionDenied {
		b.meets(peer, theirs)
	}
}

// meets records a foreigner, and logs the first contact.
func (b *GRPC) meets(peer raft.NodeID, cluster uint64) {
	now := time.Now()
	b.mu.Lock()
	ours, known := b.cluster, b.foreign[peer].cluster == cluster
	for id, f := range b.foreign {
		if now.Sub(f.met) >= foreignFor {
			delete(b.foreign, id)
		}
	}
	b.foreign[peer] = foreigner{cluster, now}
	b.mu.Unlock()
	if !known {
		b.o.Logger.Warn("bus: rejected a node from another cluster", "peer", peer, "its_cluster", fmt.Sprint(cluster),
			"cluster", fmt.Sprint(ours))
	}
}

// clusterIn returns the cluster ID in the metadata, or 0 if there is none.
func clusterIn(said metadata.MD) uint64 {
	values := said.Get(keyCluster)
	if len(values) != 1 {
		return 0
	}
	cluster, err := strconv.ParseUint(values[0], 10, 64)
	if err != nil {
		return 0
	}
	return cluster
}
