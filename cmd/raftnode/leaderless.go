package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// askedFor limits the time that a command spends probing nodes.
const askedFor = 2 * time.Second

// leaderless extends the error of a command that found no leader. It adds the members according to one node, and which
// of them respond.
func (o *operator) leaderless(why error) error {
	ctx, cancel := context.WithTimeout(o.told, askedFor)
	defer cancel()
	c, node, err := first(ctx, o, o.client.Configuration)
	if err != nil || len(c.Members()) == 0 {
		return why
	}
	answers := o.statuses(ctx, c)
	var members []string
	for i, id := range c.Members() {
		state := "does not respond"
		if a := answers[i]; a.err == nil && a.status.ID == id {
			state = a.status.Role
		}
		members = append(members, fmt.Sprintf("%s (%s)", id, state))
	}
	return fmt.Errorf("%w; members according to %s: %s", why, node, strings.Join(members, ", "))
}
