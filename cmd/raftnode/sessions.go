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
	c := command("sessions", "List or end open sessions", `sessions lists all open sessions, each with its user, its idle timeout, and the number of keys and
list items that it holds.

With --end, it ends the given sessions, regardless of who opened them. Their keys are deleted, and
their items are removed from their lists.`, cobra.NoArgs,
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
	c.Flags().UintSliceVar(&end, "end", nil, "comma-separated IDs of the sessions to end")
	return c
}

func newLocks() *cobra.Command {
	var end string
	c := command("locks [PREFIX]", "List locks and their holders, or revoke a lock", `locks lists the keys that are bound to a session, and the items of lists, with their fencing tokens
and holders. An item is shown as LIST/, and the item with the lowest token is the list's master.

With --end, it revokes a lock by deleting its key, unless another client has acquired it in the
meantime. The holder is not notified, and finds out only when it checks.`, cobra.MaximumNArgs(1),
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
						if err := o.deleteAtRevision(ctx, k); err != nil {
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
	c.Flags().StringVar(&end, "end", "", "key of the lock to revoke")
	return c
}

// deleteAtRevision deletes a key if it still has the given revision.
func (o *operator) deleteAtRevision(ctx context.Context, k api.KeyValue) error {
	_, err := order(ctx, o, func(ctx context.Context, node string) (api.TransactionAnswer, error) {
		return o.client.Transact(ctx, node, api.TransactionRequest{
			If: []api.Condition{{Key: k.Key, Revision: &k.Revision}}, Then: []api.Operation{{Delete: &k.Key}},
		})
	})
	return err
}
