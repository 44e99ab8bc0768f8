package cluster

// ListenHost returns the host at which a node should listen. On a real network, that is only its own address. In a
// network that coup has made it is every address, because the node's address may change.
func (l Launch) ListenHost() string {
	if l.RealNetwork {
		return l.Address
	}
	return "0.0.0.0"
}
