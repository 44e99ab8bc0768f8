package cluster

// Endpoints are the addresses of a running system that coup can reach only as a client. The writers are the nodes n1,
// n2 and so on, and the readers follow them. No URL has a password.
type Endpoints struct {
	Writers []string `json:"writers"`
	Readers []string `json:"readers,omitempty"` // they get no changes
	// FaultsFile is the path of the file that defines commands as faults. It is empty if there is none.
	FaultsFile string `json:"faults_file,omitempty"`
}

// Endpoints returns the endpoints that are the nodes, or nil if the nodes are something else.
func (t Traits) Endpoints() *Endpoints {
	if t.Attached == nil {
		return nil
	}
	return t.Attached.Endpoints
}
