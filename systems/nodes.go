package systems

import (
	"errors"

	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// ErrLeft means that the node is not in the cluster, so no request was sent.
var ErrLeft = errors.New("the node has left the cluster")

// Find returns the node with the given ID, or [ErrLeft].
func Find(nodes []cluster.Node, name string) (cluster.Node, error) {
	for _, n := range nodes {
		if n.ID == name {
			return n, nil
		}
	}
	return cluster.Node{}, ErrLeft
}

// Number returns the number that a stored value represents, as workload.DecodeValue does. It returns workload.Corrupt
// for a value that no client wrote.
func Number(text string) history.Int {
	value, ok := workload.DecodeValue(text)
	if !ok {
		return workload.Corrupt
	}
	return history.Int(value)
}
