package sim

// Reached counts the events of a run by kind. It measures coverage: a situation that no run reaches has not been
// tested.
type Reached struct {
	Events     int `json:"events"`
	Messages   int `json:"messages"` // delivered
	Operations int `json:"operations"`

	GivenUp int `json:"given_up"` // operations that timed out on the node

	Elections int `json:"elections"` // terms with a leader
	Truncated int `json:"truncated"` // log suffixes overwritten

	SnapshotsTaken     int `json:"snapshots_taken"`
	SnapshotsInstalled int `json:"snapshots_installed"`
	SnapshotsResumed   int `json:"snapshots_resumed"` // process starts with a partly received snapshot
	Compactions        int `json:"compactions"`       // log compactions

	Changes              int `json:"changes"`  // membership changes requested
	Changed              int `json:"changed"`  // membership changes reported as completed
	Joint                int `json:"joint"`    // joint configurations appended by a leader
	Islands              int `json:"islands"`  // leaders isolated and asked to remove all others
	Stranded             int `json:"stranded"` // nodes isolated just after installing a snapshot
	LeadersKilledInJoint int `json:"leaders_killed_in_joint"`
	Removed              int `json:"removed"` // nodes proven to be removed
	Wiped                int `json:"wiped"`   // removed nodes that were wiped

	Rejoins int `json:"rejoins"` // wiped nodes added back while their old responses were in flight

	Eclipses int `json:"eclipses"` // leaders isolated from peers but not from clients
	Probes   int `json:"probes"`   // client operations during eclipses

	Accompanied int `json:"accompanied"` // eclipses with followers on the leader's side
	Overfilled  int `json:"overfilled"`  // eclipses that filled the leader's log with entries to be overwritten

	Transfers int `json:"transfers"`  // leadership transfers started
	StepDowns int `json:"step_downs"` // step-down commands accepted
	Exits     int `json:"exits"`      // leaders that exited at their time limit
	HandOvers int `json:"hand_overs"` // transfers to a just-restarted voter, after healing

	IndexReads    int `json:"index_reads"`     // linearizable reads that a leader confirmed with a quorum
	LeaseReads    int `json:"lease_reads"`     // reads served by a leader under its lease
	FollowerReads int `json:"follower_reads"`  // reads served by another voter or a learner
	StaleReads    int `json:"stale_reads"`     // stale reads, except those on read-only peers
	ReadOnlyReads int `json:"read_only_reads"` // stale reads on read-only peers

	Sessions   int `json:"sessions"`    // opened
	Expired    int `json:"expired"`     // commands rejected because their session had ended
	Retried    int `json:"retried"`     // session commands that were resent
	Repeated   int `json:"repeated"`    // resent commands recognized as already executed
	LateCopies int `json:"late_copies"` // duplicates of commands answered long before
	TooLate    int `json:"too_late"`    // commands sent after their session had ended
	Outlived   int `json:"outlived"`    // sessions used under three leaders
	Refused    int `json:"refused"`     // commands rejected at a session's key or item limit

	Transactions int `json:"transactions"` // transactions whose conditions held
	KeysRemoved  int `json:"keys_removed"` // keys of an earlier transaction removed by a range delete
	Listings     int `json:"listings"`     // key listings read to the end
	Watched      int `json:"watched"`      // key changes delivered to watches
	LivesEnded   int `json:"lives_ended"`  // sessions that ended with keys bound to them

	Lost       int `json:"lost"`       // messages
	Duplicated int `json:"duplicated"` // messages
	Held       int `json:"held"`       // messages delayed for a long time
	Shut       int `json:"shut"`       // link failures caused by background faults
	// LaterTerm counts requests delivered after the receiver had moved to a later term.
	LaterTerm         int `json:"later_term"`
	LaterLife         int `json:"later_life"`          // messages delivered after the receiver restarted
	Crashes           int `json:"crashes"`             // crashes of all kinds
	CrashesInWrite    int `json:"crashes_in_write"`    // crashes before a write was durable
	CrashesBeforeSent int `json:"crashes_before_sent"` // crashes between a sync and sending all output
	LostWrites        int `json:"lost_writes"`         // unsynced writes lost in crashes
	TornWrites        int `json:"torn_writes"`         // crashes that kept only some unsynced writes
	FailedSyncs       int `json:"failed_syncs"`
	SlowSyncs         int `json:"slow_syncs"`
	FullDisks         int `json:"full_disks"`
	FlippedBitsFound  int `json:"flipped_bits_found"` // detected at startup; a missed one fails the run
	DisksLost         int `json:"disks_lost"`         // disks lost with all their contents
	Pauses            int `json:"pauses"`
	Restarts          int `json:"restarts"`
}
