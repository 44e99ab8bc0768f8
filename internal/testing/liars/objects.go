package main

import "coup/history"

// queueOrNumber executes an operation of the workloads queue, counter and unique-ids.
func (s *store) queueOrNumber(done *history.Event) {
	switch done.F {
	case history.Enqueue:
		for range s.times() {
			s.lists[done.Key] = append(s.lists[done.Key], done.Value)
		}
	case history.Dequeue:
		queue := s.lists[done.Key]
		if len(queue) > 1 && s.rarely("reorders") {
			queue[0], queue[1] = queue[1], queue[0]
		}
		if len(queue) > 0 {
			done.Value, s.lists[done.Key] = queue[0], queue[1:]
			if s.rarely(redelivers) || s.rarely(redeliversAndDrops) {
				s.lists[done.Key] = append(s.lists[done.Key], done.Value)
			}
		}
	case history.Add:
		amount, _ := done.Value.(history.Int)
		s.numbers[done.Key] += amount * history.Int(s.times())
	case history.Read:
		done.Value = s.numbers[done.Key]
	case history.Generate:
		done.Value = s.numbers[done.Key] + 1
		s.numbers[done.Key] += history.Int(s.times())
	}
}
