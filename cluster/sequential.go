package cluster

// Sequential is implemented by clusters that run in virtual time. Each call takes no time, and has taken full effect
// when it returns. Such a cluster is used from a single goroutine.
type Sequential interface {
	Sequential() bool
}

// IsSequential reports whether c runs in virtual time; see [Sequential].
func IsSequential(c Cluster) bool {
	s, ok := c.(Sequential)
	return ok && s.Sequential()
}
