package cluster

// sequential is implemented by clusters that run in virtual time. Each call takes no time, and has taken full effect
// when it returns. Such a cluster is used from a single goroutine.
type sequential interface {
	Sequential() bool
}

// IsSequential reports whether c runs in virtual time, in which each call has its full effect at once.
func IsSequential(c Cluster) bool {
	s, ok := c.(sequential)
	return ok && s.Sequential()
}
