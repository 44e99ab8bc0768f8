package file

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// The membership requests that a client program may declare.
const (
	listMembers      history.F = "list-members"
	addMember        history.F = "add-member"
	removeMember     history.F = "remove-member"
	addLearner       history.F = "add-learner"
	promoteMember    history.F = "promote-member"
	replaceVoters    history.F = "replace-voters"
	demoteMember     history.F = "demote-member"
	transferToMember history.F = "transfer-to-member"
	moveMember       history.F = "move-member"
)

// membership is the [membership] table of a system file. Its first three keys describe a node that starts with an
// empty disk in order to join.
type membership struct {
	Join        []string          `toml:"join"`        // replaces start
	Environment map[string]string `toml:"environment"` // adds to or replaces entries of environment
	Files       map[string]string `toml:"files"`       // adds to or replaces entries of files

	// See systems.Membership.
	LinearizableList bool    `toml:"linearizable_list"`
	AddBeforeStart   bool    `toml:"add_before_start"`
	RemovedLog       *string `toml:"removed_log"` // nil leaves it to a trial
}

// removedLog returns the declared text, or "".
func (m *membership) removedLog() string { return *cmp.Or(m.RemovedLog, new(string)) }

// joining returns the system as it starts a joining node.
func (s *System) joining() *System {
	merge := func(base, more map[string]string) map[string]string {
		all := map[string]string{}
		maps.Copy(all, base)
		maps.Copy(all, more)
		return all
	}
	j := *s
	if len(s.Membership.Join) > 0 {
		j.Start = s.Membership.Join
	}
	j.Environment = merge(s.Environment, s.Membership.Environment)
	j.description.Files = merge(s.description.Files, s.Membership.Files)
	return &j
}

// validateMembership reports the first error in the [membership] table.
func (s *System) validateMembership() error {
	m := s.Membership
	switch {
	case m == nil:
		return nil
	case s.attached():
		return errors.New("membership: coup cannot start new nodes of a system that is already running: remove the table")
	case len(m.Join)+len(m.Environment)+len(m.Files) == 0 && !s.Formation.joins():
		return errors.New("membership: describe how a joining node starts, with join, environment, files or [formation]")
	case len(m.Join) > 0 && len(s.Start) > 0 && !s.containers() && m.Join[0] != s.Start[0]:
		return fmt.Errorf("membership.join must run the same program as start, %q, and not %q", s.Start[0], m.Join[0])
	case m.AddBeforeStart && m.removedLog() == "":
		return errors.New("membership.add_before_start needs removed_log: the text that a node logs once it is removed")
	}
	joining := s.joining()
	joining.Membership = nil
	if err := joining.validate(); err != nil {
		return fmt.Errorf("membership: %w", err)
	}
	return nil
}

// joinsByItself reports whether a node that a fault adds starts like the initial nodes that joined without a request.
func (s *System) joinsByItself() bool {
	f, m := s.Formation, s.Membership
	return f != nil && len(f.Join) > 0 && !f.AddMember && len(m.Join)+len(m.Environment)+len(m.Files) == 0
}

func (s *System) declares(op history.F) bool { return slices.Contains(s.declared, string(op)) }

// JoinSetting returns the key that decides how a joining node starts. The system must have a [membership] table.
func (s *System) JoinSetting() string {
	switch m := s.Membership; {
	case len(m.Join) > 0:
		return "membership.join"
	case len(m.Environment) > 0:
		return "membership.environment"
	case len(m.Files) > 0:
		return "membership.files"
	}
	return "formation.join"
}

// MissingMembershipRequests returns the optional requests that the client program could declare, but does not.
func (s *System) MissingMembershipRequests() (names []string) {
	if s.Membership == nil {
		return nil
	}
	optional := []history.F{addLearner, promoteMember, demoteMember, transferToMember, moveMember, replaceVoters}
	if !s.declares(addMember) { // nodes add themselves, and the other requests add members or need learners
		optional = []history.F{transferToMember, moveMember}
	}
	for _, op := range optional {
		if !s.declares(op) {
			names = append(names, string(op))
		}
	}
	return names
}

// checkMembershipRequests returns an error if the client program does not declare the requests that the [membership]
// and [formation] tables need.
func (s *System) checkMembershipRequests() error {
	m := s.Membership
	var missing history.F
	switch {
	case s.Traits().Formation && s.Formation.AddMember && !s.declares(addMember):
		return fmt.Errorf("%s sets formation.add_member, but its client program does not declare %s", s.Name(), addMember)
	case m == nil:
		return nil
	case s.joinsByItself() && s.declares(addMember):
		return fmt.Errorf("%s: with formation.join, a new node adds itself, which would contradict the client's request "+
			"%[2]s: set membership.join to a command that waits to be added, or omit %[2]s and set removed_log",
			s.Name(), addMember)
	case s.joinsByItself() && m.removedLog() == "":
		return fmt.Errorf("%s: with formation.join, a new node adds itself: set membership.removed_log to the text that "+
			"a node logs once it is removed", s.Name())
	case !s.declares(listMembers):
		missing = listMembers
	case !s.declares(removeMember):
		missing = removeMember
	case !s.declares(addMember) && (m.removedLog() == "" || m.AddBeforeStart || s.declares(addLearner)):
		missing = addMember
	case s.declares(addLearner) && !s.declares(promoteMember):
		missing = promoteMember
	case (s.declares(promoteMember) || s.declares(demoteMember)) && !s.declares(addLearner):
		missing = addLearner
	default:
		return nil
	}
	return fmt.Errorf("%s has a [membership] table, but its client program does not declare %s: "+
		"see docs/guides/membership.md", s.Name(), missing)
}

var _ cluster.Administered = (*System)(nil)

// AddedFirst implements cluster.Administered.
func (s *System) AddedFirst() bool { return s.Membership != nil && s.Membership.AddBeforeStart }

// Farewell implements cluster.Administered.
func (s *System) Farewell() string {
	if s.Membership == nil {
		return ""
	}
	if s.LearnedRemoval().Stops {
		return cluster.AnyExit
	}
	return s.Membership.removedLog()
}

var _ reconfig.RemovalLearner = (*System)(nil)

// RemovalUnknown implements reconfig.RemovalLearner.
func (s *System) RemovalUnknown() bool {
	return s.Membership != nil && s.Membership.RemovedLog == nil && s.admins.removal.Load() == nil
}

// LearnRemoval implements reconfig.RemovalLearner. The first result stands, since other clusters may rely on it.
func (s *System) LearnRemoval(r reconfig.RemovalResult) { s.admins.removal.CompareAndSwap(nil, &r) }

// LearnedRemoval implements reconfig.RemovalLearner.
func (s *System) LearnedRemoval() reconfig.RemovalResult {
	return *cmp.Or(s.admins.removal.Load(), new(reconfig.RemovalResult))
}

// Administer implements cluster.Administered.
func (s *System) Administer(nodes []cluster.Node) cluster.Administrator {
	if s.Membership == nil {
		return nil
	}
	change := func(op history.F) func(ctx context.Context, at, member cluster.Node) error {
		if !s.declares(op) {
			return nil
		}
		return func(ctx context.Context, at, member cluster.Node) error {
			_, err := s.adminRequest(ctx, nodes, at, memberRequest(op, member))
			return err
		}
	}
	api := &systems.Membership{
		List: func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
			a, err := s.adminRequest(ctx, nodes, at, request{Op: listMembers})
			if err != nil {
				return nil, nil, err
			}
			if json.Unmarshal(a.Value, &voters) != nil {
				return nil, nil, fmt.Errorf("the client program returned the voters %.80q, not a list of strings", a.Value)
			}
			if len(a.Learners) > 0 && json.Unmarshal(a.Learners, &learners) != nil {
				return nil, nil, fmt.Errorf("the client program returned the learners %.80q, not a list of strings",
					a.Learners)
			}
			return voters, learners, nil
		},
		Add: change(addMember), Remove: change(removeMember), AddLearner: change(addLearner), Promote: change(promoteMember),
		Demote: change(demoteMember), Transfer: change(transferToMember), Move: change(moveMember),
		LinearizableList: s.Membership.LinearizableList,
	}
	if s.declares(replaceVoters) {
		api.Replace = func(ctx context.Context, at cluster.Node, add, remove []cluster.Node) error {
			r := request{Op: replaceVoters, Add: memberFields(add), Remove: memberFields(remove)}
			_, err := s.adminRequest(ctx, nodes, at, r)
			return err
		}
	}
	return api.Administer(nodes)
}

// memberField describes the node that a membership request changes.
type memberField struct {
	ID      string `json:"id"`
	Address string `json:"address"` // at which its peers reach it
	URL     string `json:"url"`     // for clients; empty if the node has not started
	Wiped   int    `json:"wiped"`   // how often its disk has been emptied
}

func memberFields(nodes []cluster.Node) []memberField {
	fields := []memberField{}
	for _, n := range nodes {
		fields = append(fields, memberField{ID: n.ID, Address: n.Address, URL: n.ClientURL, Wiped: n.Wiped})
	}
	return fields
}

func memberRequest(op history.F, n cluster.Node) request {
	return request{Op: op, Member: &memberFields([]cluster.Node{n})[0]}
}

// adminRequest sends a membership or maintenance request through a client program, and returns the response if its
// result is ok.
func (s *System) adminRequest(ctx context.Context, nodes []cluster.Node, at cluster.Node, r request) (response, error) {
	p, err := s.admins.acquire(s)
	if err != nil {
		return response{}, systems.Failed(err)
	}
	if ctx.Err() != nil {
		s.admins.put(p)
		return response{}, systems.Failed(errors.New("the client program did not start in time"))
	}
	timeout := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	r.Node, r.URL, r.URLs, r.Nodes = at.ID, at.ClientURL, at.Further.ByPort(), map[string]string{}
	r.Endpoint = s.describe(at.ID)
	if r.Op != requestCleanUp { // it may be about the namespace of another run
		r.Namespace = s.currentNamespace()
	}
	r.Timeout = max(timeout-responseMargin, timeout/2).Seconds()
	for _, n := range nodes {
		if n.ClientURL != "" {
			r.Nodes[n.ID] = n.ClientURL
		}
	}
	// Ignore early cancellation by the caller, which would kill a program that is about to respond.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout+responseMargin)
	defer cancel()
	a, err := p.roundTrip(ctx, r)
	if err != nil {
		p.end()
		return a, fmt.Errorf("the client program %w%s", err, p.stderrSuffix())
	}
	s.admins.put(p)
	if a.Error == "" {
		a.Error = "no reason given"
	}
	if a.Impossible {
		return a, systems.Impossible(errors.New(a.Error))
	}
	switch a.Result {
	case history.OK:
		return a, nil
	case history.Fail:
		return a, systems.Failed(errors.New(a.Error))
	case history.Info:
		return a, errors.New(a.Error)
	}
	return a, fmt.Errorf("the client program returned the result %.80q: it must be ok, fail or info", a.Result)
}

// adminIdle is how long an unused admin program keeps running.
const adminIdle = 30 * time.Second

// adminPrograms holds the client programs that send admin requests. They are separate from the workload's, which
// may all be busy, and they outlive an administrator, which lasts for one request.
type adminPrograms struct {
	namespace atomic.Value                           // a string; see System.currentNamespace
	removal   atomic.Pointer[reconfig.RemovalResult] // see System.LearnRemoval

	mu   sync.Mutex
	idle map[*program]*time.Timer // the timer ends the program
}

// acquire returns an idle program, or starts one.
func (a *adminPrograms) acquire(s *System) (*program, error) {
	a.mu.Lock()
	for p, timer := range a.idle {
		if delete(a.idle, p); timer.Stop() {
			a.mu.Unlock()
			return p, nil
		}
	}
	a.mu.Unlock()
	command, err := s.clientCommand()
	if err != nil {
		return nil, err
	}
	return launchProgram(command, s.dir)
}

func (a *adminPrograms) put(p *program) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.idle[p] = time.AfterFunc(adminIdle, p.end)
}
