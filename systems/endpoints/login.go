package endpoints

import (
	"fmt"
	"slices"
	"time"

	"coup/workload/wire"
)

// lockoutGrace is how long a server may refuse every login before the run ends. It may do so briefly after a failover.
const lockoutGrace = 5 * time.Second

// A lockout is a series of logins that a working server has refused, because of the login itself or a limit.
type lockout struct {
	err         error // the latest refusal; nil if the latest login had another result
	first, last time.Time
}

// logIn calls open, unless a server that locks accounts has rejected the password. More attempts would then lock out
// everybody else who uses the account.
func logIn[T any](t *target, open func() (T, error)) (opened T, err error) {
	if refusal := t.wrongPassword.Load(); refusal != nil {
		return opened, *refusal
	}
	opened, err = open()
	if code, _ := classify(err); code == "error "+wire.MySQLWrongPassword && t.locksAccounts.Load() {
		t.wrongPassword.Store(new(err))
	}
	return opened, err
}

// noteLogin records the result of a login.
func (t *target) noteLogin(err error, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch _, class := classify(err); {
	case class != wire.Login && class != wire.Full:
		t.lockout = lockout{}
	case t.lockout.err == nil:
		t.lockout = lockout{err, now, now}
	default:
		t.lockout.err, t.lockout.last = err, now
	}
}

// SetupProblem returns an error if coup is locked out of a server that it needs, or is about to harm one. That is
// no outage of the system.
func (s *System) SetupProblem() error {
	if harm := s.harm.Load(); harm != nil {
		return *harm
	}
	grace := lockoutGrace
	if failover := s.Traits().Failover; failover > 0 {
		grace = min(grace, failover/2)
	}
	for _, t := range s.targets {
		t.mu.Lock()
		l := t.lockout
		t.mu.Unlock()
		if l.err == nil || l.last.Sub(l.first) < grace || !t.Reader && slices.ContainsFunc(s.targets, (*target).serves) {
			continue // a failover may fence a former primary in this way
		}
		remedy := "Use a password or token that lasts for the whole run"
		if _, class := classify(l.err); class == wire.Full {
			remedy = "Raise the server's limit, or lower --concurrency"
		}
		return s.secrets.Error(fmt.Errorf("%s refuses coup's login: %w. %s", t.URL, l.err, remedy))
	}
	return nil
}

// serves reports whether the target is a primary that coup can log in to.
func (t *target) serves() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.primary && t.lockout.err == nil
}
