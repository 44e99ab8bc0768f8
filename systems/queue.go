package systems

import "coup/checker/model"

// Queueing is a system whose queues may guarantee less than exactly-once delivery in FIFO order.
type Queueing interface {
	// QueueGuarantee returns what the queues guarantee.
	QueueGuarantee() model.QueueGuarantee
}

// QueueGuarantee returns what the queues of s guarantee. A system that declares nothing has the strictest guarantee.
func QueueGuarantee(s System) model.QueueGuarantee {
	if q, ok := s.(Queueing); ok {
		return q.QueueGuarantee()
	}
	return model.QueueGuarantee{}
}

// QueueGuarantee implements Queueing.
func (s *Server) QueueGuarantee() model.QueueGuarantee { return s.Queue }

// QueueGuarantee implements Queueing.
func (a attached) QueueGuarantee() model.QueueGuarantee { return QueueGuarantee(a.System) }
