package launch

// mayWatchWrites returns false if it is already known that coup must not watch the writes of the run's nodes.
func (r *Run) mayWatchWrites() bool {
	s, ok := r.System.(interface{ MayWatchWrites(binary string) bool })
	return !ok || s.MayWatchWrites(r.Options.Binary)
}
