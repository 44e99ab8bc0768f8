package fsm

// A Cell is a key with its value and revision.
type Cell struct {
	Key, Value string
	Revision   uint64 // index of the entry that wrote Value
}

// A Session is the state of one client session.
type Session struct {
	ID        uint64
	TTL       uint64 // in the unit of KV.Time
	LastUsed  uint64 // in log time; see KV.Time
	Forgotten uint64 // the results up to this sequence number have been discarded
	Answers   []Answer
	Items     []Item
	Owner     string // see KV.Owner
}

// An Answer is the stored result of a session's command.
type Answer struct {
	Sequence uint64
	Code     Code
	Value    string // empty if the command itself carries the value
	Revision uint64
}

// Read calls cell for each key in order, and then session for each session in order of ID. It is an alternative to Next
// and Count: a snapshot can be either read or encoded, not both. It stops at the first error from the table or from a
// callback.
func (s *Snapshot) Read(cell func(Cell) error, session func(Session) error) error {
	for {
		key, c, ok := s.nextCell()
		if !ok {
			break
		}
		if err := cell(Cell{key, c.value, c.revision}); err != nil {
			return err
		}
	}
	for s.err == nil && s.sessions.Next() {
		c := s.sessions.Value()
		open := Session{ID: s.sessions.Key(), TTL: c.ttl, LastUsed: c.last, Forgotten: c.forgotten}
		open.Items, open.Owner = c.listed()
		for _, a := range c.answers {
			open.Answers = append(open.Answers, Answer{a.sequence, a.code, a.value, a.revision})
		}
		if err := session(open); err != nil {
			return err
		}
	}
	return s.err
}
