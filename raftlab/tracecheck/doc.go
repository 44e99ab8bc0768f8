// Package tracecheck checks whether each node kept Raft's rules, by the log that the node wrote of its own actions. It
// covers what nodes promised, acknowledged, committed, elected and read, and whether they all applied one log. It
// needs no view into the nodes and no common clock: a node is judged by its own log, in its own order, and nodes are
// compared only by terms and indexes. So it works on real nodes. Package raft/invariant, which looks into all nodes
// and disks after every step, does not.
//
// The laws are those of package rules. These are the parts of them that a node's log can show:
//
//	I1   A node leads a term only if a quorum voted for it, and no other node leads that term.
//	I3   A node accepts an append only where the logs agree. Then they agree up to its end.
//	I4   A leader's log has what was committed in earlier terms. A node that joined with an empty disk gives no vote
//	     before its log reaches the entry that added it.
//	I5   No two nodes apply entries of different terms at one index.
//	I6   A restart does not take a node back behind a term that it has mentioned.
//	I7   A vote is durable before it is given, is the only one in its term, survives a restart, and goes to no
//	     shorter log.
//	I8   A follower commits no more than a leader showed it. A leader tells it of no more than it holds.
//	I9   An acknowledgement claims no more than was shown. A late append removes nothing.
//	I10  A leader commits only entries of its own term that a quorum has acknowledged.
//	I11  Acknowledged entries are durable, a term is durable before it is mentioned, and committed entries survive a
//	     restart. A node that fails to save something sends nothing more.
//	I12  Entries are applied in order, without a gap, and only once committed.
//	I13  A snapshot is of the entry that was applied last. None is installed below the commit index, none continues
//	     another one's chunks, and the log is truncated only where a snapshot covers it.
//	I14  Consecutive configurations have intersecting quorums. A leader appends none before the last is committed. A
//	     restart remembers the last one, and a truncated one is no longer in force. All nodes agree on the
//	     configuration at a committed entry.
//	I16  A leader answers a read once a quorum has confirmed it after the read came, or while its lease lasts by its
//	     own ticks. It must have committed an entry of its term, and applied that much. Another node answers once the
//	     leader has told it how much to apply. A node that has heard a leader, or may have heard one before a
//	     restart, grants no vote to another for one election timeout of its own ticks. A leader that hears no quorum
//	     leads for at most two.
//	L1   A node grants its vote, unless it has heard a leader, has voted for another node, or has a better log.
//	L2   A leader whose committed configuration is joint, or does not name it, finishes the change within two
//	     election timeouts. A learner that becomes a voter has the entry that added it. A leader commits what a
//	     quorum has acknowledged of its term.
//	L3   A leader sends heartbeats to all nodes that need its log. A node that hears no leader must not serve
//	     read-only peers. A read-only peer that is served nothing for two election timeouts must try another node. A
//	     leader does not repeat what was refused, and sends entries to a follower that lacks them and answers. A
//	     follower acknowledges an append as a whole.
//
// A leader that was ordered to hand leadership to a node tells no other to campaign, unless that takes too long or it
// is removed meanwhile ("orders").
//
// The log of a process that was killed may lack its end, so nothing is concluded from what is missing. After a start
// a node is held only to what cannot have changed in between. Where actions were dropped, it is held to nothing until
// its next start.
package tracecheck
