package checker

import "coup/checker/model"

// A QueueGuarantee states what a queue guarantees. The zero value is the strictest: a linearizable queue that delivers
// each element exactly once, first in, first out.
type QueueGuarantee = model.QueueGuarantee

// The values of QueueGuarantee.Delivery.
const (
	ExactlyOnce = model.ExactlyOnce
	AtLeastOnce = model.AtLeastOnce // an element may be delivered again
	AtMostOnce  = model.AtMostOnce  // an element may be lost
)

// The values of QueueGuarantee.Ordering, which applies to the first delivery of each element.
const (
	FIFO        = model.FIFO
	PerProducer = model.PerProducer // only the elements of one process are in order
	Unordered   = model.Unordered
)
