package endpoints

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/systems/sqlclient"
	"coup/workload/sqlspec"
	"coup/workload/wire"
)

// The risks that --accept-risk can name.
const (
	riskPublication = "publication"
	riskSlot        = "logical-slot"
	riskFilter      = "replication-filter"
	riskReplica     = "writable-replica"
	riskMemory      = "maxmemory"
	riskSlotLimit   = "slot-limit"
	riskQuota       = "quota"
	riskLeftovers   = "leftovers"
)

// risks lists the settings because of which coup refuses a server, unless the user accepts them.
var risks = []string{riskPublication, riskSlot, riskFilter, riskReplica, riskMemory, riskSlotLimit, riskQuota,
	riskLeftovers}

// A survey is what a server's settings say about the effect of a run on its other users.
type survey struct {
	hazards  []hazard
	limits   []limit
	instance string // is the same for two endpoints that lead to one server; empty if unknown
	// statements limits the prepared statements of all users together. It is zero if there is no limit.
	statements    limit
	locksAccounts bool // wrong passwords block an account
}

// A hazard is a setting through which coup's data would affect the user's own.
type hazard struct {
	risk string // one of Risks, or empty if it causes only a warning
	text string
}

// A limit is one on the number of connections or statements.
type limit struct {
	name      string
	max, used int // used does not include the survey's own session
}

// room returns how many connections coup may use. A quarter of the free ones, and at least two, remain for others.
func (l limit) room() int {
	free := l.max - l.used
	return max(0, free-max(2, free/4))
}

func (v *survey) add(risk, format string, arguments ...any) {
	v.hazards = append(v.hazards, hazard{risk, fmt.Sprintf(format, arguments...)})
}

// unreadable adds a warning about a setting that the server did not show.
func (v *survey) unreadable(setting string, err error) {
	v.add("", "coup cannot read %s, so check it yourself: %v", setting, err)
}

// requireRemoval adds a hazard if the error of a harmless request shows that the server would refuse the cleanup.
func (v *survey) requireRemoval(request string, err error) {
	if _, class := classify(err); class == wire.Unsupported {
		v.add(riskLeftovers, "the server refuses %s, so coup could not remove its data: %v", request, err)
	}
}

// requireStatements adds a hazard if some sessions of the workload sql could use up the prepared statements.
func (v *survey) requireStatements(sessions int) {
	if l, need := v.statements, sessions*sqlclient.MaxPrepared; l.max > 0 && l.room() < need {
		v.add(riskQuota, "%s is %d, with %d in use, and coup prepares up to %d statements unless sql.omit has %q", l.name,
			l.max, l.used, need, sqlspec.Prepared)
	}
}

// noteHazards ends the run at a hazard that has arisen during it, unless the user has accepted its risk.
func (s *System) noteHazards(t *target, all []hazard) {
	for _, h := range all {
		if !slices.Contains(s.accepted, h.risk) {
			s.harm.Store(new(fmt.Errorf("%s: %s. To continue in that case, add --accept-risk %s", t.URL, h.text, h.risk)))
		}
	}
}

const (
	// ownConnections are outside of the clients' budget: one for status requests, and one for the namespace.
	ownConnections = 2
	// sqlConnections are those that the workload sql needs for its setup, audits and schema changes.
	sqlConnections = 4
)

// inspect reads the settings of every endpoint, and sets its budget of connections. It writes nothing, and returns an
// error if a run would harm other users.
func (s *System) inspect(ctx context.Context, namespace string) (refusal error) {
	surveys, sharing := make([]survey, len(s.targets)), map[string]int{}
	for i, t := range s.targets {
		ctx, cancel := context.WithTimeout(ctx, replicationTimeout)
		err := s.protocol.with(ctx, t, namespace, func(c session) error {
			surveys[i] = c.survey(ctx)
			_, err := c.status(ctx) // a lost connection must not turn a refusal into a warning
			return err
		})
		if cancel(); err != nil {
			return fmt.Errorf("%s: %w", t.URL, err)
		}
		sharing[surveys[i].instance]++
		t.locksAccounts.Store(surveys[i].locksAccounts)
		surveys[i].requireStatements(s.preparingSessions())
	}
	sharing[""] = 1
	s.harm.Store(nil)
	reported := map[hazard]bool{}
	for i, t := range s.targets {
		for _, h := range surveys[i].hazards {
			switch {
			case reported[h]:
			case h.risk == "" || slices.Contains(s.accepted, h.risk):
				s.warnf("warning: %s: %s", t.URL, s.secrets.Text(h.text))
			default:
				refusal = errors.Join(refusal, fmt.Errorf("%s: %s. coup has written nothing. To run anyway, add "+
					"--accept-risk %s", t.URL, h.text, h.risk))
			}
			reported[h] = true
		}
	}
	for i, t := range s.targets {
		size, err := s.connectionsWithin(surveys[i].limits, sharing[surveys[i].instance])
		if err != nil {
			return errors.Join(refusal, fmt.Errorf("%s: %w", t.URL, err))
		}
		t.budget.resize(size - ownConnections)
	}
	return refusal
}

// preparingSessions returns how many sessions at an endpoint keep prepared statements.
func (s *System) preparingSessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.sql.chosen || !slices.Contains(s.sql.database.Kinds(), sqlspec.Prepared) {
		return 0
	}
	return 2*s.clients + 1 // the final reads and the repetitions have their own
}

// connectionsWithin returns the most connections to hold at each of several endpoints that share a server's limits.
func (s *System) connectionsWithin(limits []limit, endpoints int) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clients := max(1, s.clients)
	need, size := clients+ownConnections, 2*clients+ownConnections+sqlConnections
	if s.sql.chosen {
		need += sqlConnections
	}
	for _, l := range limits {
		if size = min(size, l.room()/endpoints); size < need {
			return 0, fmt.Errorf("%s is %d, with %d in use. coup leaves room for others, so it can take %d connections, "+
				"but needs %d: lower --concurrency, or raise the limit", l.name, l.max, l.used, l.room(), need*endpoints)
		}
	}
	return size, nil
}

// checkRisks rejects a name that is not among Risks.
func checkRisks(names []string) error {
	for _, name := range names {
		if !slices.Contains(risks, name) {
			return fmt.Errorf("--accept-risk: %q is not among %s", name, strings.Join(risks, ", "))
		}
	}
	return nil
}
