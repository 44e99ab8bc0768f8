package systems

import "coup/checker"

// Queueing is a system whose queues may guarantee less than exactly-once delivery in FIFO order.
type Queueing interface {
	// QueueGuarantee returns what the queues guarantee.
	QueueGuarantee() checker.QueueGuarantee
}

// QueueGuarantee returns what the queues of s guarantee. A system that declares nothing has the strictest guarantee.
func QueueGuarantee(s System) checker.QueueGuarantee {
	if q, ok := s.(Queueing); ok {
		return q.QueueGuarantee()
	}
	return checker.QueueGuarantee{}
}

// QueueGuarantee implements Queueing.
func (s *Server) QueueGuarantee() checker.QueueGuarantee { return s.Queue }

// QueueGuarantee implements Queueing.
func (a attached) QueueGuarantee() checker.QueueGuarantee { return QueueGuarantee(a.System) }
