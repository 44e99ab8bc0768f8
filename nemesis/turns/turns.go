// Package turns orders the nodes that an admin client asks, so that one node that always fails cannot get every retry.
package turns

import "slices"

// A Queue remembers the nodes whose requests have failed since the last success. The zero value is ready to use.
type Queue struct {
	failed []string // the latest failure is last
}

// Record notes the result of a request to a node.
func (q *Queue) Record(node string, err error) {
	if err == nil {
		q.failed = nil
		return
	}
	q.failed = slices.DeleteFunc(q.failed, func(other string) bool { return other == node })
	q.failed = append(q.failed, node)
}

// Order returns the candidates that have not failed, in the given order, followed by the others in the order of their
// latest failures.
func (q *Queue) Order(candidates []string) []string {
	ordered := slices.Clone(candidates)
	slices.SortStableFunc(ordered, func(a, b string) int { return slices.Index(q.failed, a) - slices.Index(q.failed, b) })
	return ordered
}
