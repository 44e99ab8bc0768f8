package health

import (
	"slices"
	"time"

	"coup/checker/progress"
	"coup/history"
	"coup/internal/judge/requests"
	"coup/workload"
)

const (
	// suspiciousOutage is how long all reads or all changes must have failed to be a sign of trouble.
	suspiciousOutage = 2 * time.Second
	// servicePause is the time between two requests for a service that is still missing.
	servicePause = 250 * time.Millisecond
)

// A service is the reads or the changes of one node, or of any if node is empty.
type service struct {
	node    string
	changes bool
}

func (s service) String() string {
	if s.changes {
		return "change"
	}
	return "read"
}

// services holds the obligations of the duty Serve.
type services struct {
	healed  time.Duration             // the end of the latest fault
	served  map[service]time.Duration // when the latest success was invoked
	asked   map[service]time.Duration // when the probe last tried
	samples map[bool]workload.Op      // the latest read (false) and change (true) that have succeeded since healed
	// refused holds when the reads and the changes since their latest success were invoked. It has no entry until they
	// have succeeded after the latest fault, since a schedule may aim at the recovery.
	refused map[bool][]time.Duration
}

func newServices() services {
	return services{served: map[service]time.Duration{}, asked: map[service]time.Duration{},
		samples: map[bool]workload.Op{}, refused: map[bool][]time.Duration{}}
}

func (s *services) reset(healed time.Duration) {
	s.healed = healed
	clear(s.samples)
}

func (s *services) add(request workload.Op, op *history.Op, repeatable, excused bool) {
	changes := requests.Changes(op)
	if op.Outcome == history.OK && op.Invoke >= s.healed {
		s.served[service{op.Asked, changes}] = op.Invoke
		s.served[service{"", changes}] = op.Invoke
		if repeatable {
			s.samples[changes] = request
		}
	}
	switch tries, served := s.refused[changes]; {
	case excused:
	case op.Outcome == history.OK:
		s.refused[changes] = tries[:0]
	case served && requests.Refused(op):
		s.refused[changes] = append(tries, op.Invoke)
	}
}

// owed returns a service that has stopped, or that has not resumed since the latest fault; see Scope.Servers. Reads
// come first, since a change that times out makes its key harder to check.
func (s *services) owed(servers map[history.F][]string, nodes []string, now time.Duration) (service, bool) {
	for _, changes := range []bool{false, true} {
		all := service{"", changes}
		if s.stopped(changes, now) || servers != nil && s.missing(all) {
			return all, true
		}
		for _, node := range nodes {
			own := service{node, changes}
			if s.missing(own) && own.isAmong(servers) {
				return own, true
			}
		}
	}
	return service{}, false
}

func (s service) isAmong(servers map[history.F][]string) bool {
	for f, nodes := range servers {
		if progress.Changes(f) == s.changes && slices.Contains(nodes, s.node) {
			return true
		}
	}
	return false
}

func (s *services) missing(of service) bool {
	last, ever := s.served[of]
	return ever && last < s.healed
}

// stopped reports whether all changes, or else all reads, are still being tried in vain.
func (s *services) stopped(changes bool, now time.Duration) bool {
	tries := s.refused[changes]
	if len(tries) < requests.MinTries {
		return false
	}
	last := tries[len(tries)-1]
	return last-tries[0] >= suspiciousOutage && last >= now-progress.MaxGap/2
}

// next returns the model of a request for a node that has yet to serve, if one is due.
func (s *services) next(servers map[history.F][]string, nodes []string, now time.Duration) (workload.Op, bool) {
	owed, _ := s.owed(servers, nodes, now)
	like, known := s.samples[owed.changes]
	if owed.node == "" || !known || now < s.asked[owed]+servicePause {
		return like, false
	}
	s.asked[owed] = now
	like.Node = owed.node
	return like, true
}
