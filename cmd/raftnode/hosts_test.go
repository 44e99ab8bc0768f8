//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// Catches a node that accepts a web page's host name after DNS rebinding, or that rejects a legitimate client's.
func TestHostsThatClientsMayName(t *testing.T) {
	s, err := parse("--id n1 --peers n1=db1.example.org,n2=10.0.0.2 --data d --client-hosts db.example.org,Other.example")
	require.NoError(t, err)
	h := newHosts(s)
	h.configure(raft.Configuration{Addresses: map[raft.NodeID]string{"n3": "db3.example.org:4200"}})
	for host, known := range map[string]bool{
		"127.0.0.1:4100": true, "[::1]:4100": true, "10.1.2.3": true, "localhost:4100": true, "LOCALHOST.": true,
		"n1:4100": true, "": true,
		"db1.example.org:4100": true, "db.example.org": true, "other.example:80": true, "db3.example.org:4100": true,
		"page.example:4100": false, "db4.example.org": false, "10.1.2.3.page.example": false, "localhost.page.example": false,
		"0x7f000001": false,
	} {
		require.Equal(t, known, h.knows(host), host)
	}
}
