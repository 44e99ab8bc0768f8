package api

import "coup/raftnode/raft"

// TransactionRequest is the body of POST /txn. The transaction atomically executes Then if all conditions hold, and
// Else otherwise. Operations run in order, and each sees the effects of the earlier ones.
type TransactionRequest struct {
	If   []Condition `json:"if,omitempty"`
	Then []Operation `json:"then,omitempty"`
	Else []Operation `json:"else,omitempty"`
	InSession
}

// Condition tests one key. Set exactly one of Revision, Value and Exists.
type Condition struct {
	Key      string  `json:"key"`
	Revision *uint64 `json:"revision,omitempty"` // the revision that the key must have; 0 means absent
	Value    *string `json:"value,omitempty"`    // the value that the key must have
	Exists   *bool   `json:"exists,omitempty"`
}

// Operation is one step of a transaction. Set exactly one of Get, Put, Delete and DeletePrefix.
type Operation struct {
	Get *string `json:"get,omitempty"` // the key to read
	// Put is the key to set to Value, which is required and may be empty.
	Put   *string `json:"put,omitempty"`
	Value *string `json:"value,omitempty"`
	// LivesWith attaches the key of a Put to a session. The key is deleted when that session ends, unless it has been
	// modified since.
	LivesWith uint64  `json:"lives_with,omitempty"`
	Delete    *string `json:"delete,omitempty"` // the key to delete
	// DeletePrefix deletes the keys with this prefix, of which there may be at most 8192. If Limit is set, it deletes
	// only the first Limit keys.
	DeletePrefix *string `json:"delete_prefix,omitempty"`
	Limit        uint64  `json:"limit,omitempty"`
}

// TransactionAnswer is the result of a transaction.
type TransactionAnswer struct {
	Succeeded bool              `json:"succeeded"` // true if all conditions held and Then ran; false if Else ran
	Results   []OperationResult `json:"results"`   // one result per operation, in order
	// Revision is the index of the transaction's log entry, and so the revision of every key that it put or deleted.
	Revision uint64      `json:"revision"`
	Index    uint64      `json:"index"` // as in Answer
	Term     uint64      `json:"term"`
	Node     raft.NodeID `json:"node"`
	Repeated bool        `json:"repeated,omitempty"`
}

// OperationResult is the result of one operation in a transaction.
type OperationResult struct {
	Key string `json:"key,omitempty"` // omitted for DeletePrefix
	// Value is the value that a Get read. It is omitted if the key is absent.
	Value    *string `json:"value,omitempty"`
	Revision uint64  `json:"revision,omitempty"` // set by Get and Put; omitted if the key is absent
	Deleted  uint64  `json:"deleted,omitempty"`  // number of keys deleted
	More     bool    `json:"more,omitempty"`     // DeletePrefix reached its limit, and matching keys remain
}

// KeyList is the response to GET /kv: one page of keys in byte order, all as of Revision.
type KeyList struct {
	Keys     []KeyValue `json:"keys"`
	Revision uint64     `json:"revision"` // a watch that starts after this revision misses no change
	More     bool       `json:"more"`     // if true, get the next page from the same node, passing Listing and the last key
	// Listing identifies the paginated listing. The node keeps it for 10 s after each page.
	Listing uint64      `json:"listing,omitempty"`
	Index   uint64      `json:"index"` // as in Answer
	Term    uint64      `json:"term"`
	Node    raft.NodeID `json:"node"`
}

// KeyValue is a key with its value and revision.
type KeyValue struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Revision uint64 `json:"revision"`
}

// Sessions is the response to GET /sessions: the open sessions, with their clients, keys and list items. If More is
// true, repeat the request with the after parameter set to the last session.
type Sessions struct {
	Sessions []OpenSession `json:"sessions"`
	More     bool          `json:"more,omitempty"`
	Index    uint64        `json:"index"`
	Term     uint64        `json:"term"`
	Node     raft.NodeID   `json:"node"`
}

// OpenSession describes an open session.
type OpenSession struct {
	Session uint64 `json:"session"`
	// Client is the certificate common name or the address of the client that last used the session. It is empty until
	// the current leader has seen a request for the session.
	Client string     `json:"client,omitempty"`
	TTL    uint64     `json:"ttl_ms"`
	Left   uint64     `json:"ends_in_ms"`      // milliseconds until the session expires, if it stays idle
	Keys   []KeyValue `json:"keys,omitempty"`  // keys attached to the session; a lock's revision is its fencing token
	Items  []HeldItem `json:"items,omitempty"` // the session's list items
}

// HeldItem is a list item that belongs to a session.
type HeldItem struct {
	List  string `json:"list"`
	Value string `json:"value"`
	Index uint64 `json:"index"` // a fencing token
}

// Changes is the response to GET /watch: the changes to the watched keys after the requested index, in log order and
// without gaps. It may be empty.
type Changes struct {
	Changes  []KeyChange `json:"changes"`
	Revision uint64      `json:"revision"` // all changes up to here have been reported; resume after it
	Index    uint64      `json:"index"`    // as in Answer
	Term     uint64      `json:"term"`
	Node     raft.NodeID `json:"node"`
}

// KeyChange reports that a key was put or deleted.
type KeyChange struct {
	Key      string `json:"key"`
	Value    string `json:"value"`    // empty if the key was deleted
	Revision uint64 `json:"revision"` // index of the log entry that made the change
	Deleted  bool   `json:"deleted,omitempty"`
}
