package systems

// Consistent is a system whose registers and sets may guarantee less than linearizability.
type Consistent interface {
	// ConsistencyGuarantee returns the guarantee in the form of the flag --consistency, such as "stale-reads=5s". An
	// empty one means linearizability.
	ConsistencyGuarantee() string
}

// Consistency returns what the registers and sets of s guarantee, or "" if it declares nothing.
func Consistency(s System) string {
	if c, ok := s.(Consistent); ok {
		return c.ConsistencyGuarantee()
	}
	return ""
}

// ConsistencyGuarantee implements Consistent.
func (s *Server) ConsistencyGuarantee() string { return s.Consistency }

// ConsistencyGuarantee implements Consistent.
func (a attached) ConsistencyGuarantee() string { return Consistency(a.System) }
