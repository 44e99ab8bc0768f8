package nodes

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"coup/cluster"
)

// withSettings returns the digest of a node's program, combined with its arguments, environment and files if an upgrade
// has changed any of these. An upgrade that keeps the program and changes only a setting thus has another digest.
func (c *Cluster[H]) withSettings(n *Node[H], digest string) (string, error) {
	now := c.launchOf(n)
	if !c.Switched(n.ID) || now.Software == nil || c.Options.Software == nil {
		return digest, nil
	}
	first := now
	first.Software, first.Binary = c.Options.Software, c.Options.Binary
	before, err := settingsOf(first)
	if err != nil {
		return "", err
	}
	after, err := settingsOf(now)
	if err != nil || after == before {
		return digest, err
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(digest+after))), nil
}

// settingsOf encodes everything but the program with which a node is started.
func settingsOf(l cluster.Launch) (string, error) {
	p, err := l.Software.Process(l)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal([]any{p.Arguments, slices.Sorted(slices.Values(p.Environment)), p.Files})
	return string(text), err
}
