package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/plaintext"
	"coup/raftnode/api"
	"coup/raftnode/bus"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/wire"
)

// An operator holds the flags and the client of a subcommand that sends requests to a cluster.
type operator struct {
	at      string
	timeout time.Duration

	cert, key, ca string // TLS files; empty for none
	tokenFile     string
	force         bool   // force membership changes
	scheme        string // URL scheme of the nodes

	client *client.Client
	names  []string // the client's names for the nodes in at
	in     io.Reader
	out    io.Writer
	told   context.Context // canceled by a signal, but not by the timeout
}

// orderTimeout is the default for --timeout. It exceeds a node's default request timeout.
const orderTimeout = 10 * time.Second

// newOrders returns the admin commands.
func newOrders() []*cobra.Command {
	return []*cobra.Command{
		newMembers(), newConfig(), newStatus(),
		newAdd(), newEach(confchange.Remove, "Remove members of any role"),
		newEach(confchange.Promote, "Promote learners that have caught up to voters"),
		newEach(confchange.Demote, "Demote voters to learners"), newMove(), newChange(),
		newTransfer(), newStepDown(), newSnapshot(), newTruncate(),
	}
}

// command returns a subcommand whose run function receives a connected operator.
func command(use, short, long string, args cobra.PositionalArgs,
	run func(context.Context, *operator, []string) error) *cobra.Command {
	var o operator
	c := &cobra.Command{Use: use, Short: short, Long: long, Args: args}
	c.Flags().StringVar(&o.at, "at", "127.0.0.1:4100",
		"HTTP address of a node, HOST[:PORT]; several, separated by commas, are tried in turn")
	c.Flags().DurationVar(&o.timeout, "timeout", orderTimeout, "how long to keep trying")
	c.Flags().StringVar(&o.cert, "tls-cert", "", "PEM file with a client certificate, for nodes that require one")
	c.Flags().StringVar(&o.key, "tls-key", "", "PEM file with the certificate's private key")
	c.Flags().StringVar(&o.ca, "tls-ca", "", "PEM file with the CA certificate that signs node certificates")
	c.Flags().StringVar(&o.tokenFile, "token-file", "", "file with an access token, for nodes that assign roles by token")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := fromEnvironment(cmd.Flags(), "at", "timeout", "tls-cert", "tls-key", "tls-ca", "token-file"); err != nil {
			return err
		}
		o.force, _ = cmd.Flags().GetBool("force") // most commands do not have this flag
		o.in, o.out, o.told = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.Context()
		if err := o.connect(); err != nil {
			return err
		}
		defer o.client.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
		defer cancel()
		return run(ctx, &o, args)
	}
	return c
}

// forcible adds the --force flag to a membership command.
func forcible(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("force", false,
		"make the change even if the reachable voters would not form a majority; reads and writes then stop until more voters respond")
	return c
}

func (o *operator) connect() error {
	nodes := make(map[string]string)
	secured, err := o.tls()
	if err != nil {
		return err
	}
	token, err := o.token()
	if err != nil {
		return fmt.Errorf("--token-file: %w", err)
	}
	if o.scheme = "http://"; secured != nil {
		o.scheme = "https://"
	}
	for text := range strings.SplitSeq(o.at, ",") {
		name, err := parseAt(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("--at: %w", err)
		}
		nodes[name] = o.scheme + name
		o.names = append(o.names, name)
	}
	if o.timeout <= 0 {
		return errors.New("--timeout: must be positive")
	}
	o.client, err = client.New(nodes, client.Options{Timeout: -1, FollowURLs: true, TLS: secured, Token: token,
		AnyNode: true, ForceChanges: o.force})
	return err
}

// tls returns the client's TLS configuration, or nil for no TLS. Without a certificate, the client authenticates with a
// token.
func (o *operator) tls() (*tls.Config, error) {
	if o.cert != "" || o.key != "" || o.ca == "" {
		return secured("tls", o.cert, o.key, o.ca, slog.New(slog.DiscardHandler))
	}
	authority, err := bus.Authority(o.ca)
	if err != nil {
		return nil, fmt.Errorf("--tls-ca: %w", err)
	}
	return &tls.Config{RootCAs: authority, MinVersion: tls.VersionTLS13}, nil
}

func (o *operator) token() (string, error) {
	if o.tokenFile == "" {
		return "", nil
	}
	if o.ca == "" {
		return "", errors.New("a token is sent only over TLS: also give --tls-ca")
	}
	text, err := plaintext.ReadBytes(o.tokenFile)
	return strings.TrimSpace(string(text)), err
}

// parseAt parses HOST[:PORT], the address of an HTTP API.
func parseAt(text string) (string, error) {
	if strings.Contains(text, "/") {
		return "", fmt.Errorf("%q is not HOST[:PORT]", text)
	}
	place, err := splitPlace(text, ports{bus: defaultPorts.http}) // splitPlace treats the first port as the bus port
	return place.busAddress(), err
}

// patience is the average delay before a transiently rejected request is retried.
const patience = 200 * time.Millisecond

// first sends a request to each node in turn, until one is reachable and knows a leader if the request needs one. It
// also returns that node. A removed node that is still running knows no leader.
func first[T any](ctx context.Context, o *operator, give func(ctx context.Context, node string) (T, error)) (answer T,
	node string, err error) {
	for _, node = range o.names {
		answer, err = give(ctx, node)
		var refused *client.Error
		if !errors.As(err, &refused) {
			break
		}
		err = failure{err}
		if refused.Type != client.Unreachable && (refused.Type != api.NotLeader || refused.Leader != "") {
			break
		}
	}
	return answer, node, err
}

// repeated calls first again for as long as soon reports that the error is transient.
func repeated[T any](ctx context.Context, o *operator, give func(ctx context.Context, node string) (T, error),
	soon func(refused *client.Error, asked string) bool) (answer T, node string, err error) {
	for {
		answer, node, err = first(ctx, o, give)
		if refused, ok := errors.AsType[*client.Error](err); !ok || !soon(refused, node) || !rest(ctx) {
			return answer, node, err
		}
	}
}

// own sends a request that concerns the node itself. It retries after a definite timeout, which means that the node was
// too busy to start the request.
func own[T any](ctx context.Context, o *operator, give func(ctx context.Context, node string) (T, error)) (T, string,
	error) {
	return repeated(ctx, o, give,
		func(refused *client.Error, _ string) bool { return refused.Type == api.Timeout && refused.Definite })
}

// rest waits before a retry, and returns false if ctx is done first. The delay has jitter, so that retries do not stay
// in step with whatever keeps the node busy.
func rest(ctx context.Context) bool {
	select {
	case <-time.After(patience/2 + rand.N(patience)):
		return true
	case <-ctx.Done():
		return false
	}
}

// passing lists the transient errors that an election, a leadership transfer or a busy node causes.
var passing = []api.ErrorType{api.NotReady, api.Transferring, api.NotLeader, api.Superseded, api.Timeout}

// order sends a request to the cluster, and retries it after definite, transient errors.
func order[T any](ctx context.Context, o *operator, give func(ctx context.Context, node string) (T, error)) (T, error) {
	answer, _, err := repeated(ctx, o, give, func(refused *client.Error, asked string) bool {
		// The leader to which another node redirected the request may have just failed.
		return refused.Type == client.Unreachable && refused.Node != asked ||
			refused.Definite && slices.Contains(passing, refused.Type)
	})
	return answer, err
}

func (o *operator) members(ctx context.Context) (api.Configuration, error) {
	return order(ctx, o, o.client.Members)
}

func newMembers() *cobra.Command {
	return command("members", "List the members with their roles and replication progress",
		"members lists the members in the leader's current configuration, confirmed by a quorum.", cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			c, err := o.members(ctx)
			if err != nil {
				return o.leaderless(err)
			}
			leader := string(c.Node)
			if c.LeaderURL != "" {
				if err := o.client.Learn(leader, c.LeaderURL); err != nil {
					return failure{err}
				}
			}
			st, err := o.client.Status(ctx, leader)
			if err != nil {
				return failure{fmt.Errorf("get the leader's status: %w", err)}
			}
			return printMembers(o.out, c, st)
		})
}

func printMembers(out io.Writer, c api.Configuration, leader api.Status) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "MEMBER\tPART\tADDRESS\tHOLDS\tLAG\tSTATE")
	for _, id := range c.Members() {
		address := cmp.Or(c.Addresses[id], "-")
		holds, lag, state := "-", "-", "-"
		if id == leader.ID {
			holds, lag, state = fmt.Sprint(leader.LastIndex), "0", leader.Role
		} else if p, ok := leader.Progress[id]; ok {
			holds, lag, state = fmt.Sprint(p.Match), fmt.Sprint(leader.LastIndex-min(p.Match, leader.LastIndex)), p.State
			switch _, foreign := leader.Foreign[id]; {
			case p.RecentActive:
			case foreign:
				state = "in another cluster"
			default:
				state = "silent"
			}
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", id, c.Part(id), address, holds, lag, state)
	}
	fmt.Fprintf(w, "\nconfiguration of entry %d, ", c.Index)
	switch {
	case c.Joint():
		fmt.Fprintf(w, "joint: a change is in progress")
	case !c.Committed:
		fmt.Fprintf(w, "not committed yet")
	default:
		fmt.Fprintf(w, "committed")
	}
	fmt.Fprintf(w, "; %s leads term %d\n", c.Node, c.Term)
	fmt.Fprint(w, survival(leader))
	return w.Flush()
}

// survival returns a line that says how many more failures the cluster tolerates, according to its leader.
func survival(leader api.Status) string {
	switch {
	case leader.Survives == nil: // only a leader may report it
		return ""
	case *leader.Survives == 0:
		return "the cluster survives no further failure: if one more voter fails, all reads and writes stop\n"
	case *leader.Survives == 1:
		return "the cluster survives 1 more failure\n"
	}
	return fmt.Sprintf("the cluster survives %d more failures\n", *leader.Survives)
}

func newConfig() *cobra.Command {
	return command("config", "Print the membership configuration as JSON",
		"config prints the leader's active configuration, confirmed by a quorum, as one JSON object.", cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			c, err := o.members(ctx)
			if err != nil {
				return o.leaderless(err)
			}
			return printJSON(o.out, c)
		})
}

func newStatus() *cobra.Command {
	var all bool
	c := command("status", "Print one node's status as JSON, or a summary of all members", `status prints the status of the first reachable node in --at. Information that only the leader has
is fetched from the leader: survives_failures is the number of additional voters that may fail.

With --all, it queries every member and prints a line for each. The exit code is 1 if any member
does not respond.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			if all {
				return printStatuses(ctx, o)
			}
			st, _, err := own(ctx, o, o.client.Status)
			if err != nil {
				return err
			}
			if st.Survives == nil && st.LeaderURL != "" && o.client.Learn(string(st.Leader), st.LeaderURL) == nil {
				soon, cancel := context.WithTimeout(ctx, askTimeout)
				defer cancel()
				if leader, err := o.client.Status(soon, string(st.Leader)); err == nil {
					st.Survives = leader.Survives
				}
			}
			return printJSON(o.out, st)
		})
	c.Flags().BoolVar(&all, "all", false, "print a line for each member")
	return c
}

func printJSON(out io.Writer, what any) error {
	encoder := jsonLines(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(what)
}

// parseMember parses ID or ID=HOST[:BUS[/HTTP[/GOSSIP]]].
func parseMember(op confchange.Op, text string) (confchange.Change, error) {
	id, place, located := strings.Cut(text, "=")
	if err := wire.CheckNodeID(id); err != nil {
		return confchange.Change{}, err
	}
	c := confchange.Change{Op: op, Node: raft.NodeID(id)}
	if !located {
		return c, nil
	}
	p, err := parsePlace(place, defaultPorts)
	if err != nil {
		return confchange.Change{}, fmt.Errorf("%s: %w", id, err)
	}
	c.Address = p.String()
	return c, nil
}

func parseMembers(op confchange.Op, texts []string) (changes []confchange.Change, err error) {
	for _, text := range texts {
		c, err := parseMember(op, text)
		if err != nil {
			return nil, err
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// change applies membership changes and prints the resulting roles. If wait is positive, it waits up to that long for
// the added nodes to become voters.
func (o *operator) change(ctx context.Context, changes []confchange.Change, wait time.Duration) error {
	if wait > 0 && !slices.ContainsFunc(changes, func(c confchange.Change) bool { return c.Op == confchange.Add }) {
		return errors.New("--wait: applies only when voters are added")
	}
	answer, err := order(ctx, o, func(ctx context.Context, node string) (api.ChangeAnswer, error) {
		return o.client.Change(ctx, node, changes...)
	})
	if err != nil {
		return err
	}
	c := answer.Configuration
	for _, change := range changes {
		switch {
		case slices.Contains(c.Retire, change.Node):
			fmt.Fprintf(o.out, "%s remains a voter until its replacement is promoted\n", change.Node)
		case change.Op == confchange.Remove:
			fmt.Fprintf(o.out, "%s is no longer a member\n", change.Node)
		case change.Op == confchange.Move:
			fmt.Fprintf(o.out, "%s is at %s\n", change.Node, change.Address)
		case slices.Contains(c.Promote, change.Node):
			fmt.Fprintf(o.out, "%s is a learner, and becomes a voter when it has caught up\n", change.Node)
		default:
			fmt.Fprintf(o.out, "%s is a %s\n", change.Node, c.Part(change.Node))
		}
	}
	if wait > 0 {
		return o.awaitVoters(changes, wait)
	}
	return nil
}

// awaitVoters waits until all nodes that were added as voters have been promoted.
func (o *operator) awaitVoters(changes []confchange.Change, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(o.told, wait)
	defer cancel()
	for {
		c, err := o.members(ctx)
		var learners []raft.NodeID
		for _, change := range changes {
			if change.Op == confchange.Add && (!slices.Contains(c.Voters, change.Node) || c.Joint()) {
				learners = append(learners, change.Node)
			}
		}
		if err == nil && len(learners) == 0 {
			for _, change := range changes {
				if change.Op == confchange.Add {
					fmt.Fprintf(o.out, "%s is a voter\n", change.Node)
				}
			}
			return nil
		}
		switch {
		case rest(ctx):
		case err != nil:
			return err
		default:
			return failure{fmt.Errorf("added, but not promoted to voters within %v: %v; run raftnode members to see their progress", wait,
				learners)}
		}
	}
}

func newAdd() *cobra.Command {
	var learner, readOnly bool
	var wait time.Duration
	c := command("add ID[=HOST[:BUS[/HTTP[/GOSSIP]]]]...", "Add members",
		`add adds nodes to the cluster. They become voters once they have caught up, unless you pass
--learner or --read-only. Either all nodes are added or none is. Start each node with --join, before
or after you add it. You can omit the address of a node that gossip can discover.`, cobra.MinimumNArgs(1),
		func(ctx context.Context, o *operator, args []string) error {
			op := confchange.Add
			switch {
			case learner && readOnly:
				return errors.New("--learner cannot be combined with --read-only")
			case learner:
				op = confchange.AddLearner
			case readOnly:
				op = confchange.AddReadOnly
			}
			changes, err := parseMembers(op, args)
			if err != nil {
				return err
			}
			return o.change(ctx, changes, wait)
		})
	forcible(c)
	c.Flags().BoolVar(&learner, "learner", false, "keep the nodes as learners, which receive the log but do not count toward a quorum")
	c.Flags().BoolVar(&readOnly, "read-only", false, "add read-only peers, which replicate from followers and do not count toward a quorum")
	c.Flags().DurationVar(&wait, "wait", 0, "wait up to this long for the nodes to become voters, and fail if they do not")
	return c
}

// newEach returns a command that applies op to each node in its arguments.
func newEach(op confchange.Op, short string) *cobra.Command {
	return forcible(command(string(op)+" ID...", short, short+". The change is atomic: it applies to all of them or to none.", cobra.MinimumNArgs(1),
		func(ctx context.Context, o *operator, args []string) error {
			changes, err := parseMembers(op, args)
			if err != nil {
				return err
			}
			for _, c := range changes {
				if c.Address != "" {
					return fmt.Errorf("%s: %s takes no address", c.Node, op)
				}
			}
			return o.change(ctx, changes, 0)
		}))
}

func newMove() *cobra.Command {
	return command("move ID=HOST[:BUS[/HTTP[/GOSSIP]]]...", "Change the addresses of members",
		"move records new member addresses in the configuration. A member cannot take another member's address.",
		cobra.MinimumNArgs(1),
		func(ctx context.Context, o *operator, args []string) error {
			changes, err := parseMembers(confchange.Move, args)
			if err != nil {
				return err
			}
			for _, c := range changes {
				if c.Address == "" {
					return fmt.Errorf("%s: give the new address, as ID=HOST", c.Node)
				}
			}
			return o.change(ctx, changes, 0)
		})
}

func newChange() *cobra.Command {
	ops := []confchange.Op{
		confchange.Add, confchange.AddLearner, confchange.AddReadOnly, confchange.Promote, confchange.Demote,
		confchange.Remove, confchange.Move,
	}
	lists := make([][]string, len(ops))
	var wait time.Duration
	c := command("change --add ID=HOST --remove ID ...", "Change several members in one step",
		`change applies several membership changes atomically. You can repeat each flag:

  raftnode change --add n4=10.0.0.14 --add n5=10.0.0.15 --remove n1 --at 10.0.0.11:4100`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			var changes []confchange.Change
			for i, op := range ops {
				some, err := parseMembers(op, lists[i])
				if err != nil {
					return fmt.Errorf("--%s: %w", op, err)
				}
				changes = append(changes, some...)
			}
			if len(changes) == 0 {
				return errors.New("no change was given: use --add, --remove or a similar flag")
			}
			return o.change(ctx, changes, wait)
		})
	for i, op := range ops {
		c.Flags().StringArrayVar(&lists[i], string(op), nil, "a node to "+string(op))
	}
	forcible(c)
	c.Flags().DurationVar(&wait, "wait", 0, "wait up to this long for the --add nodes to become voters, and fail if they do not")
	return c
}

func newTransfer() *cobra.Command {
	return command("transfer ID", "Transfer leadership to a voter",
		"transfer transfers leadership to a voter, and returns once another node is the leader.", cobra.ExactArgs(1),
		func(ctx context.Context, o *operator, args []string) error {
			if err := wire.CheckNodeID(args[0]); err != nil {
				return err
			}
			answer, err := order(ctx, o, func(ctx context.Context, node string) (api.LeadershipAnswer, error) {
				return o.client.Transfer(ctx, node, args[0])
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(o.out, "%s leads term %d\n", answer.Leader, answer.Term)
			if string(answer.Leader) != args[0] {
				return failure{fmt.Errorf("%s was elected instead of %s", answer.Leader, args[0])}
			}
			return nil
		})
}

func newStepDown() *cobra.Command {
	return command("step-down", "Make the leader step down", `step-down makes the leader give up leadership and leave the next election to the other nodes.
To choose the next leader, use transfer.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			answer, err := order(ctx, o, func(ctx context.Context, node string) (api.LeadershipAnswer, error) {
				answer, err := o.client.StepDown(ctx, node)
				if refused, ok := errors.AsType[*client.Error](err); ok && refused.Elsewhere() != "" && refused.LeaderURL != "" {
					if o.client.Learn(refused.Leader, refused.LeaderURL) == nil {
						return o.client.StepDown(ctx, refused.Leader)
					}
				}
				return answer, err
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(o.out, "%s is no longer the leader\n", answer.Node)
			return nil
		})
}

func newSnapshot() *cobra.Command {
	return command("snapshot", "Make one node take a snapshot and truncate its log",
		`snapshot makes the first reachable node in --at take a snapshot, and returns once it is on disk.
A large snapshot can outlast the node's request timeout, so the command polls for it until --timeout.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			answer, err := o.takeSnapshot(ctx)
			if err != nil {
				return err
			}
			fmt.Fprintf(o.out, "%s has a snapshot up to entry %d; its log begins with entry %d\n", answer.Node,
				answer.Index, answer.First)
			return nil
		})
}

// takeSnapshot requests a snapshot. If that outlasts the node's request timeout, it polls the node's status until the
// snapshot is complete.
func (o *operator) takeSnapshot(ctx context.Context) (api.SnapshotAnswer, error) {
	var before api.Status
	var known string // the node that before describes
	answer, node, err := own(ctx, o, func(ctx context.Context, node string) (answer api.SnapshotAnswer, err error) {
		// Get the status only once. A busy node responds just before it starts its next batch of work, so a request
		// that always followed a status query would always time out.
		if node != known {
			st, err := o.client.Status(ctx, node)
			if err != nil {
				return answer, err
			}
			before, known = st, node
		}
		return o.client.TakeSnapshot(ctx, node)
	})
	if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Type != api.Timeout || refused.Definite {
		return answer, err
	}
	for rest(ctx) {
		st, failed := o.client.Status(ctx, node)
		switch {
		case failed != nil:
		case st.PID != before.PID:
			return answer, fmt.Errorf("the node restarted in the meantime: %w", err)
		case st.Snapshot >= before.Applied:
			return api.SnapshotAnswer{Index: st.Snapshot, First: st.First, Term: st.Term, Node: st.ID}, nil
		}
	}
	return answer, fmt.Errorf("the snapshot was started, but is not on disk after %v; use raftnode status to see when it finishes: %w",
		o.timeout, err)
}

func newTruncate() *cobra.Command {
	return command("truncate", "Make one node discard the log entries that its snapshot covers",
		`truncate makes the first reachable node in --at discard all log entries that its latest snapshot
covers. This includes entries that lagging peers still need; those peers receive the snapshot instead.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			answer, _, err := own(ctx, o, o.client.Truncate)
			if err != nil {
				return err
			}
			fmt.Fprintf(o.out, "the log of %s now begins with entry %d, after its snapshot\n", answer.Node, answer.First)
			return nil
		})
}
