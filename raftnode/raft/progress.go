package raft

// peers is sorted by node ID. Clusters are small, so a linear search is faster than a map.
type peers []*progress

// of returns the progress of a peer, or nil if id is not a peer.
func (all peers) of(id NodeID) *progress {
	for _, p := range all {
		if p.id == id {
			return p
		}
	}
	return nil
}

// progress is a leader's view of one peer during its term. Invariant: match < next, and all in-flight entries are below
// next.
type progress struct {
	id    NodeID
	epoch uint64 // index of the entry that added the peer; replies with another epoch are ignored
	match uint64 // highest index known to be durable on the peer
	next  uint64 // first entry to send

	state progressState
	// waiting pauses sending. It is set while a probe or a snapshot chunk is in flight, and when the peer is
	// unreachable and must first respond to a heartbeat.
	waiting  bool
	flights  []flight // replicating: unacknowledged appends, oldest first
	flying   int      // replicating: bytes of data in flights
	snapshot Snapshot // sending: the snapshot being sent
	chunk    uint64   // sending: number of the next chunk
	after    uint64   // sending: first heartbeat round after the last chunk was sent; 0 once the chunk is acknowledged

	heard     uint64 // tick of the peer's last response
	readRound uint64 // latest heartbeat round that the peer confirmed
}

// A flight is an append that has not been acknowledged yet.
type flight struct {
	last  uint64 // index of its last entry
	bytes int    // size of its entries' data
}

// progressState is the mode in which a leader replicates to a peer.
type progressState uint8

const (
	probing     progressState = iota // the match point is unknown: send one append and wait for the reply
	replicating                      // appends are pipelined, up to the window
	sending                          // the peer needs compacted entries: send a snapshot, chunk by chunk
)

func (s progressState) String() string { return [...]string{"probe", "replicate", "snapshot"}[s] }

// probe switches to the probing state, starting at index next.
func (p *progress) probe(next uint64) {
	p.state, p.waiting, p.flights, p.flying = probing, false, nil, 0
	p.snapshot, p.chunk = Snapshot{}, 0
	p.next = max(next, p.match+1)
}

// send switches to sending the snapshot s.
func (p *progress) send(s Snapshot) {
	p.state, p.waiting, p.flights, p.flying = sending, false, nil, 0
	p.snapshot, p.chunk = s, 0
}

// canSend reports whether flow control allows another append. While replicating, the appends in flight must number
// fewer than window and hold less than the given bytes of data.
func (p *progress) canSend(window, bytes int) bool {
	if p.state == replicating {
		return len(p.flights) < window && p.flying < bytes
	}
	return !p.waiting
}

// sent records an append that ends at index last and holds the given bytes of data.
func (p *progress) sent(last uint64, bytes int) {
	if p.state == probing {
		p.waiting = true
		return
	}
	p.next = last + 1
	p.flights = append(p.flights, flight{last, bytes})
	p.flying += bytes
}

// accepted records that the peer has all entries up to index, and reports whether match advanced.
func (p *progress) accepted(index uint64) bool {
	if p.state == probing || p.state == sending && index >= p.snapshot.Index {
		p.state, p.waiting = replicating, false
		p.snapshot, p.chunk = Snapshot{}, 0
		p.next = p.match + 1
	}
	p.next = max(p.next, index+1)
	done := 0
	for done < len(p.flights) && p.flights[done].last <= index {
		p.flying -= p.flights[done].bytes
		done++
	}
	p.flights = p.flights[done:]
	if index <= p.match {
		return false
	}
	p.match = index
	return true
}

func (p *progress) status(now uint64, window int) PeerProgress {
	return PeerProgress{
		Match: p.match, Next: p.next, State: p.state.String(), InFlight: len(p.flights),
		RecentActive: now-p.heard <= uint64(window), SilentTicks: now - p.heard,
	}
}
