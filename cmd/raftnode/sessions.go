package main

import (
	"context"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"coup/raftnode/api"
)

// newSessionCommands returns the commands that list and revoke sessions and locks.
func newSessionCommands() []*cobra.Command { return []*cobra.Command{newSessions(), newLocks()} }

func (o *operator) sessions(ctx context.Context) ([]api.OpenSession, error) {
	return order(ctx, o, o.client.Sessions)
}

// orNobody formats a session's client, or "-" if the leader does not know it.
func orNobody(client string) string {
	if client == "" {
		return "-"
	}
	return shown(client)
}

func left(s api.OpenSession) time.Duration {
	return (time.Duration(s.Left) * time.Millisecond).Round(time.Second)
}

func newSessions() *cobra.Command {
	var end []uint
	c := command("sessions", "List who has a session open, or end some", `sessions lists all open sessions: who uses each, after what time without a word it ends, and how many keys and items of lists it holds.

With --end it ends those, whoever has opened them: their keys are deleted, and their items leave their lists.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			for _, session := range end {
				if _, err := order(ctx, o, func(ctx context.Context, node string) (struct{}, error) {
					return struct{}{}, o.client.EndSession(ctx, node, uint64(session))
				}); err != nil {
					return fmt.Errorf("session %d: %w", session, err)
				}
				fmt.Fprintf(o.out, "session %d has ended\n", session)
			}
			if len(end) > 0 {
				return nil
			}
			all, err := o.sessions(ctx)
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(o.out, 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "SESSION\tCLIENT\tENDS IN\tKEYS\tITEMS")
			for _, s := range all {
				fmt.Fprintf(w, "%d\t%s\t%v\t%d\t%d\n", s.Session, orNobody(s.Client), left(s), len(s.Keys), len(s.Items))
			}
			return w.Flush()
		})
	c.Flags().UintSliceVar(&end, "end", nil, "the numbers of sessions to end, with commas between them")
	return c
}

func newLocks() *cobra.Command {
	var end string
	c := command("locks [PREFIX]", "List who holds which lock, or take one away", `locks lists the keys that live with a session, and the items of lists, with their fencing tokens and who holds them. An item is named LIST/,
and the one with the lowest token of a list is its master.

With --end the holder of a key loses it: the key is deleted, if nobody else has taken it meanwhile. The holder is not told before it asks.`, cobra.MaximumNArgs(1),
		func(ctx context.Context, o *operator, args []string) error {
			all, err := o.sessions(ctx)
			if err != nil {
				return err
			}
			prefix := strings.Join(args, "")
			w := tabwriter.NewWriter(o.out, 0, 0, 2, ' ', 0)
			if end == "" {
				fmt.Fprintln(w, "LOCK\tTOKEN\tVALUE\tSESSION\tCLIENT\tENDS IN")
			}
			for _, s := range all {
				line := func(name string, token uint64, value string) {
					if strings.HasPrefix(name, prefix) {
						fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%s\t%v\n", shown(name), token, shown(value), s.Session,
							orNobody(s.Client), left(s))
					}
				}
				for _, k := range s.Keys {
					if end == k.Key {
						if err := o.take(ctx, k); err != nil {
							return err
						}
						_, err := fmt.Fprintf(o.out, "session %d has lost %s\n", s.Session, shown(k.Key))
						return err
					}
					if end == "" {
						line(k.Key, k.Revision, k.Value)
					}
				}
				for _, i := range s.Items {
					if end == "" {
						line(i.List+"/", i.Index, i.Value)
					}
				}
			}
			if end != "" {
				return failure{fmt.Errorf("no session holds %s", shown(end))}
			}
			return w.Flush()
		})
	c.Flags().StringVar(&end, "end", "", "the key of a lock to take away from its holder")
	return c
}

// take deletes a key if it still has the given revision.
func (o *operator) take(ctx context.Context, k api.KeyValue) error {
	_, err := order(ctx, o, func(ctx context.Context, node string) (api.TransactionAnswer, error) {
		return o.client.Transact(ctx, node, api.TransactionRequest{
			If: []api.Condition{{Key: k.Key, Revision: &k.Revision}}, Then: []api.Operation{{Delete: &k.Key}},
		})
	})
	return err
}
