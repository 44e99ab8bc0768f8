package explore

import "context"

// A Scope is a named set of bounds.
type Scope struct {
	Name   string // the situation that it covers
	Bounds Bounds
}

// scopes returns searches that together cover the conditions of most known Raft bugs, cheapest first.
func scopes() []Scope {
	return []Scope{
		{"a snapshot and a crash", Bounds{Voters: 3, Elections: 1, Requests: 1, Crashes: 1, Snapshots: 1}},
		{"a snapshot in place of a lost message", Bounds{Voters: 3, Requests: 2, Losses: 1, Snapshots: 1}},
		{"a snapshot in place of stranded commands", Bounds{Voters: 3, Stranded: 2, Elections: 2, Snapshots: 1}},
		{"stranded commands, a snapshot and a membership change", Bounds{Voters: 3, Stranded: 2, Elections: 2, Changes: 1,
			Snapshots: 1, Steps: 15}},
		{"a membership change and a crash", Bounds{Voters: 3, Elections: 1, Crashes: 1, Changes: 1}},
		{"a membership change and a snapshot", Bounds{Voters: 3, Elections: 1, Changes: 1, Snapshots: 1}},
		{"a read after another", Bounds{Voters: 3, Requests: 1, Reads: 2}},
		{"reads", Bounds{Voters: 3, Elections: 1, Requests: 1, Reads: 1}},
		{"a read after a heartbeat", Bounds{Voters: 3, Elections: 1, Reads: 1, Heartbeats: 1}},
		{"a read between two elections", Bounds{Voters: 3, Elections: 2, Reads: 1}},
		{"appends that are sent again", Bounds{Voters: 3, Stranded: 1, Elections: 1, Heartbeats: 1,
			Losses: 1, AppendBytes: 1}},
		{"a crash between two elections", Bounds{Voters: 3, Elections: 2, Requests: 1, Crashes: 1}},
		{"a joint change and a crash", Bounds{Voters: 2, Learners: 1, Elections: 2, Crashes: 1, Changes: 1}},
		{"figure 8 of the paper", Bounds{Voters: 3, Elections: 3, Requests: 1, AppendBytes: 1}},
		{"lost and repeated messages", Bounds{Voters: 3, Elections: 1, Requests: 2, Duplicates: 1,
			Losses: 1, AppendBytes: 1}},
		{"a leader that leads again", Bounds{Voters: 3, Elections: 2, Reads: 1, Heartbeats: 1, Steps: 13}},
		{"two membership changes", Bounds{Voters: 3, Elections: 1, Changes: 2}},
	}
}

// Covered is the result of searching one scope.
type Covered struct {
	Name string `json:"name,omitempty"`
	Result
}

// Cover searches each scope in turn and passes each result to onCovered. It stops at the first violation or when ctx is
// done. o.Bounds is ignored.
func Cover(ctx context.Context, o Options, onCovered func(Covered)) error {
	for _, s := range scopes() {
		if ctx.Err() != nil {
			return nil
		}
		o.Bounds = s.Bounds
		r, err := Run(ctx, o)
		if err != nil {
			return err
		}
		if onCovered(Covered{s.Name, r}); r.Failure != nil {
			return nil
		}
	}
	return nil
}
