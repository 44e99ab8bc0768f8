// Package raftstate checks Raft's invariants on the state that nodes report: one leader per term in [Leaders], one vote
// per term in [Votes], commit and applied indexes in [Indexes], state hashes in [States], and the revisions in
// responses in [Revisions].
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
package raftstate
