// Package tracecheck checks the nodes' action logs against Raft's rules. It covers votes, acknowledgments, commits,
// elections and reads, and verifies that all nodes applied the same log.
//
// It needs neither access to the nodes' internal state nor a common clock. Each node is checked against its own action
// log in that log's order, and nodes are compared only by terms and indexes. It therefore works on real nodes, unlike
// package raft/invariant, which inspects every node and disk after each step.
//
// Package rules defines the rules. An action log can verify these parts of them:
//
//   - I1: A node becomes leader only with the votes of a quorum, and each term has at most one leader.
//   - I3: A node accepts an append only if the logs match at the preceding entry. They then match through the end of
//     the append.
//   - I4: A leader's log contains every entry committed in earlier terms. A node that joined with an empty disk does
//     not vote until its log reaches the index at which it joined.
//   - I5: No two nodes apply entries with different terms at the same index.
//   - I6: A node never restarts in a term lower than one that it has sent in a message.
//   - I7: A vote is durable before it is sent, is the node's only vote in that term, survives a restart, and is not
//     granted to a candidate with a less up-to-date log.
//   - I8: A follower commits only entries that a leader has shown to be committed. A leader does not send a follower a
//     commit index beyond that follower's log.
//   - I9: An acknowledgment covers no more than the append did. A delayed append removes no entries.
//   - I10: A leader commits only entries of its own term that a quorum has acknowledged.
//   - I11: Acknowledged entries are durable, a term is durable before it is sent, and committed entries survive a
//     restart. A node sends nothing after a failed write.
//   - I12: Entries are applied in order, without gaps, and only after they are committed.
//   - I13: A snapshot is taken at the last applied entry. No snapshot is installed below the commit index, chunks of
//     different snapshots are never combined, and the log is compacted only as far as a snapshot covers it.
//   - I14: Consecutive configurations have intersecting quorums. A leader appends a configuration only after the
//     previous one is committed. The latest configuration survives a restart, and a truncated one stops being active.
//     All nodes agree on the configuration at a committed index.
//   - I16: A leader serves a read only if a quorum confirmed its leadership after the read arrived, or while its lease
//     is valid by its own ticks. It must have committed an entry of its term, and applied the log through the read
//     index. Any other node serves a read only after the leader has given it a read index. A node that has heard from
//     a leader, or may have before a restart, grants no other node a vote for one election timeout of its own ticks. A
//     leader that hears from no quorum steps down within two election timeouts.
//   - L1: A node grants its vote unless it has heard from a leader, has voted for another node, or has a more
//     up-to-date log.
//   - L2: A leader whose committed configuration is joint, or excludes it, completes the change within two election
//     timeouts. A learner is promoted only when it has the entry that added it. A leader commits the entries of its
//     term that a quorum has acknowledged.
//   - L3: A leader sends heartbeats to every node that replicates its log. A node that hears from no leader does not
//     serve read-only peers. A read-only peer that receives nothing for two election timeouts tries another upstream.
//     A leader does not keep resending a rejected append, and sends entries to a responsive follower that lacks them.
//     A follower acknowledges the whole of an append.
//   - "orders": A leader that was asked to transfer leadership to a node tells no other node to campaign, unless the
//     transfer times out or the leader is removed in the meantime.
//
// The log of a killed process may be missing its end, so the checker draws no conclusions from absent actions. After a
// restart, it relies only on facts that cannot have changed in between. If actions were dropped from a log, it skips
// that node until its next start.
package tracecheck
