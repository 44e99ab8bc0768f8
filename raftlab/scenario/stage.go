package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"coup/raftlab/sim"
	"coup/raftnode/raft"
)

// A stage is the runtime state of a scenario.
type stage struct {
	hand    *sim.ManualCluster
	options Options
	line    int   // number of the current line
	err     error // first error in the current line; the rest of the line is skipped

	deferred []func() // requests to retry because the leader was not ready
	trying   bool     // the current statement is expected to fail

	clients    []*client // in the same order as scope.clients
	lastClient int       // the client that was answered last
	lets       map[string]value
	named      []int // nodes named so far in the current statement
	rules      []rule
	clock      []int    // rates of the nodes' clocks, in percent
	owed       []int    // time accumulated toward each node's next tick, in percent of a tick
	keys       []string // keys that clients have written, sorted
	most       int      // limit on spent; 0 for none
	spent      int
	heard      func(who int, r *response) // if not nil, called for each response

	failed *sim.Failure // the world's failure, if any

	out      strings.Builder
	expected string // the check that is expected to fail
	unhealed bool   // skip the final healing and liveness checks
}

func newStage(o Options) *stage {
	s := &stage{options: o, lets: map[string]value{}}
	s.newClient(anybody)
	return s
}

// begin creates the cluster.
func (s *stage) begin(o sim.ManualOptions) error {
	o.Actions = s.options.Actions
	hand, err := sim.NewManualCluster(o)
	if err != nil {
		return err
	}
	s.hand = hand
	hand.Sent = s.treat
	for range hand.Len() {
		s.addClock()
	}
	return nil
}

func (s *stage) addClock() { s.clock, s.owed = append(s.clock, 100), append(s.owed, 0) }

func (s *stage) close() {
	if s.hand != nil {
		s.hand.Close()
	}
}

// do executes one line and returns its error or the invariant violation that it caused.
func (s *stage) do(l *Line) error {
	s.named = s.named[:0]
	if s.hand != nil && s.options.Actions != nil {
		s.hand.Remark(l.Text)
	}
	err := l.do(s)
	if s.hand != nil {
		s.hangUp()
		if broken := s.hand.Err(); broken != nil {
			return broken
		}
	}
	return err
}

// fail records err as the statement's error, unless there already is one. A nil err is ignored.
func (s *stage) fail(err error) { s.err = cmp.Or(s.err, err) }

// wrong returns and clears the recorded error.
func (s *stage) wrong() error {
	err := s.err
	s.err = nil
	return err
}

// broken reports whether the world has failed and cannot advance.
func (s *stage) broken() bool { return s.hand.Broken() }

// tick advances time by one tick: every node's clock ticks, and then the messages in flight are delivered.
func (s *stage) tick() {
	for i := range s.hand.Len() {
		s.tickNode(i)
	}
	s.hand.Bus()
	s.hand.Time()
	s.resend()
}

// maxFlights is the maximum number of messages in flight.
const maxFlights = 10_000

// spend counts one tick or delivery against the limit, and reports whether the statement may continue.
func (s *stage) spend() bool {
	if s.most > 0 && s.spent >= s.most {
		s.fail(fmt.Errorf("the session has used all of its %d ticks; use undo to get some back", s.most))
	}
	s.spent++
	return s.uncrowded()
}

// uncrowded fails the statement if too many messages are in flight, and reports whether it may continue.
func (s *stage) uncrowded() bool {
	if n := len(s.hand.Flights()); n > maxFlights {
		s.fail(fmt.Errorf("%d messages are in flight, but the limit is %d", n, maxFlights))
	}
	return s.err == nil
}

// resend retries the requests that the leader was not ready for.
func (s *stage) resend() {
	again := s.deferred
	s.deferred = nil
	for _, send := range again {
		send()
	}
}

// tickNode advances a node by one tick of true time. Depending on its clock rate, the node ticks zero or more times.
func (s *stage) tickNode(i int) {
	for s.owed[i] += s.clock[i]; s.owed[i] >= 100; s.owed[i] -= 100 {
		s.hand.Tick(i)
	}
}

// until ticks until a condition holds.
func (s *stage) until(c condition, within int) {
	for ticks := 0; ; ticks++ {
		ok, instead := s.holds(c)
		switch {
		case ok || s.broken():
			return
		case ticks == within:
			s.fail(&Error{Text: fmt.Sprintf("not within %d ticks: %s", within, instead), Column: 1, State: s.state()})
		}
		if !s.spend() {
			return
		}
		s.tick()
		s.hangUp()
	}
}

// deliverAll delivers matching messages, including those sent as a result, until none remain.
func (s *stage) deliverAll(m messages) {
	f := s.filter(m)
	for range maxTicks {
		found := s.matching(f)
		if len(found) == 0 || s.broken() || !s.spend() {
			return
		}
		s.hand.Deliver(found[0])
	}
	s.fail(errors.New("the nodes do not stop sending messages"))
}

// state formats the nodes and the messages in flight for display.
func (s *stage) state() string {
	var b strings.Builder
	s.printNodes(&b)
	s.printMessages(&b)
	return b.String()
}

func (s *stage) printNodes(b *strings.Builder) {
	rows := [][]string{{"node", "state", "term", "vote", "leader", "log", "commit", "applied", "data", "voters", ""}}
	for i := range s.hand.Len() {
		n := s.hand.Look(i)
		if !n.Alive {
			rows = append(rows, []string{string(n.ID), "down", fmt.Sprint(n.Durable.Term), short(n.Durable.Vote), "",
				s.logText(i), "", "", "", "", reason(n.Died)})
			continue
		}
		c := n.Replica.Core()
		conf := c.Configuration()
		remark := fmt.Sprintf("campaigns in %d", c.ElectionIn())
		if c.Leads() {
			remark = ""
		}
		if n.Paused {
			remark = "paused"
		}
		if n.Hangs {
			remark = "waits for its disk"
		}
		voters := ids(conf.Voters...).short()
		if conf.Joint() {
			voters = ids(conf.Outgoing...).short() + ">" + voters
		}
		data, _ := stored(s, i, dataKey)
		rows = append(rows, []string{
			string(n.ID), c.Role().String(), fmt.Sprint(c.Term()), short(c.Vote()), short(c.Leader()), s.logText(i),
			fmt.Sprint(c.Commit()), fmt.Sprint(c.Applied()), data.String(), voters, remark,
		})
	}
	b.WriteString(table(rows))
}

// reason returns the text of err, or "" if err is nil.
func reason(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// short returns a node's number, or "-" for the empty ID.
func short(id raft.NodeID) string {
	if id == "" {
		return "-"
	}
	return strings.TrimPrefix(string(id), "raft-")
}

func (v value) short() string {
	return strings.ReplaceAll(strings.ReplaceAll(v.String(), "raft-", ""), " ", "")
}

// logText formats a node's log as first..last@term.
func (s *stage) logText(i int) string {
	log := s.log(i)
	if len(log) == 0 {
		return "empty"
	}
	last := log[len(log)-1]
	return fmt.Sprintf("%d..%d@%d", log[0].Index, last.Index, last.Term)
}

func (s *stage) printLogs(b *strings.Builder) {
	var rows [][]string
	for i := range s.hand.Len() {
		row := []string{name(i)}
		for _, e := range s.log(i) {
			row = append(row, fmt.Sprintf("%d@%d %s", e.Index, e.Term, content(e)))
		}
		rows = append(rows, row)
	}
	b.WriteString(table(rows))
}

func (s *stage) printMessages(b *strings.Builder) {
	flights := s.hand.Flights()
	if len(flights) == 0 {
		b.WriteString("no messages in flight\n")
		return
	}
	for _, f := range flights {
		held := ""
		if f.Held {
			held = "  held"
		}
		fmt.Fprintf(b, "%s%s\n", describe(f.Message), held)
	}
}

// table formats rows with aligned columns.
func table(rows [][]string) string {
	var b strings.Builder
	var widths []int
	for _, row := range rows {
		for j, cell := range row {
			if j == len(widths) {
				widths = append(widths, 0)
			}
			widths[j] = max(widths[j], len(cell))
		}
	}
	for _, row := range rows {
		line := ""
		for j, cell := range row {
			line += fmt.Sprintf("%-*s  ", widths[j], cell)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}
