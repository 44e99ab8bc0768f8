package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"unicode"

	"github.com/spf13/cobra"

	"coup/raftnode/api"
	"coup/raftnode/client"
)

// newKeyCommands returns the commands that read and modify keys.
func newKeyCommands() []*cobra.Command {
	return []*cobra.Command{newGet(), newPut(), newDelete(), newList(), newWatch(), newTxn()}
}

// keyCommand returns a command whose run function receives a client.DB.
func keyCommand(use, short, long string, args cobra.PositionalArgs, run func(context.Context, *operator, *client.DB,
	[]string) error) *cobra.Command {
	return command(use, short, long, args, func(ctx context.Context, o *operator, args []string) error {
		db := client.Over(o.client, o.names...)
		defer db.Close() // otherwise its session stays open for a minute
		if err := run(ctx, o, db, args); err != nil {
			if _, ok := errors.AsType[*client.Error](err); ok {
				return failure{err}
			}
			return err
		}
		return nil
	})
}

// shown formats user data for one line of a terminal. It quotes text that is empty, starts with a quote, or has
// non-printable characters.
func shown(text string) string {
	if text == "" || strings.HasPrefix(text, `"`) || strings.ContainsFunc(text,
		func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// plain returns user data with terminal control characters replaced by Go escape sequences.
func plain(text string) string {
	var b strings.Builder
	for i, r := range text {
		turned := r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069 // bidirectional controls can disguise text
		switch {
		case r == '\n', r == '\t', r == '\r' && strings.HasPrefix(text[i+1:], "\n"), !unicode.IsControl(r) && !turned:
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

func newGet() *cobra.Command {
	var whole, raw bool
	var consistency string
	c := keyCommand("get KEY", "Print a key's value",
		`get prints the key's value and a newline. Terminal control codes are escaped unless you pass --raw.
If the key does not exist, the exit code is 1.

The read is linearizable by default. With --consistency stale, the first reachable node responds
from its local state, even without a quorum.`, cobra.ExactArgs(1),
		func(ctx context.Context, o *operator, db *client.DB, args []string) error {
			r, err := o.read(ctx, db, args[0], consistency)
			switch {
			case err != nil:
				return err
			case !r.Found:
				return failure{fmt.Errorf("there is no key %s", shown(args[0]))}
			case whole:
				return printJSON(o.out, api.KeyValue{Key: args[0], Value: r.Value, Revision: r.Revision})
			}
			if !raw {
				r.Value = plain(r.Value)
			}
			_, err = fmt.Fprintln(o.out, r.Value)
			return err
		})
	c.Flags().BoolVar(&whole, "json", false, "print key, value and revision as JSON")
	c.Flags().BoolVar(&raw, "raw", false, "print the value without escaping terminal control codes")
	c.Flags().StringVar(&consistency, "consistency", "linearizable", "linearizable, lease, follower or stale")
	return c
}

// read reads a key with the named consistency.
func (o *operator) read(ctx context.Context, db *client.DB, key, consistency string) (r client.Result, err error) {
	get := map[string]func(context.Context, string, string) (client.Result, error){
		"lease": o.client.LeaseRead, "follower": o.client.FollowerRead, "stale": o.client.Stale,
	}[consistency]
	switch {
	case consistency == "linearizable":
		return db.Get(ctx, key)
	case get == nil:
		return r, fmt.Errorf("--consistency: %q is not linearizable, lease, follower or stale", consistency)
	}
	r, _, err = first(ctx, o, func(ctx context.Context, node string) (client.Result, error) { return get(ctx, node, key) })
	return r, err
}

// staleKeys iterates over the keys in the local state of the first reachable node.
func (o *operator) staleKeys(ctx context.Context, r client.Range) iter.Seq2[api.KeyValue, error] {
	return func(yield func(api.KeyValue, error) bool) {
		page, node, err := first(ctx, o, func(ctx context.Context, node string) (api.KeyList, error) {
			return o.client.StaleKeys(ctx, node, r, 0)
		})
		for ; err == nil; page, err = o.client.MoreKeys(ctx, node, page, 0) {
			for _, one := range page.Keys {
				if !yield(one, nil) {
					return
				}
			}
			if !page.More {
				return
			}
		}
		yield(api.KeyValue{}, err)
	}
}

func newPut() *cobra.Command {
	var revision uint64
	var create bool
	var c *cobra.Command
	c = keyCommand("put KEY VALUE", "Set a key",
		"put sets a key and prints its new revision. If VALUE is -, the value is read from standard input.", cobra.ExactArgs(2),

		func(ctx context.Context, o *operator, db *client.DB, args []string) (err error) {
			value := args[1]
			if value == "-" {
				if value, err = readAll(c.InOrStdin()); err != nil {
					return err
				}
			}
			var r client.Result
			if create || c.Flags().Changed("if-revision") {
				r, err = db.Update(ctx, args[0], value, revision)
			} else {
				r, err = db.Put(ctx, args[0], value)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(o.out, r.Revision)
			return err
		})
	c.Flags().Uint64Var(&revision, "if-revision", 0, "write only if the key has this revision")
	c.Flags().BoolVar(&create, "create", false, "write only if the key does not exist")
	c.MarkFlagsMutuallyExclusive("if-revision", "create")
	return c
}

// maxInput limits the input that is read. It exceeds what a node accepts.
const maxInput = 16 << 20

func readAll(in io.Reader) (string, error) {
	content, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	if err == nil && len(content) > maxInput {
		err = fmt.Errorf("more than %d bytes", maxInput)
	}
	if err != nil {
		return "", failure{fmt.Errorf("reading the standard input: %w", err)}
	}
	return string(content), nil
}

func newDelete() *cobra.Command {
	var prefix bool
	c := keyCommand("delete KEY", "Delete a key, or all keys with a prefix", `delete deletes a key and prints the number of keys deleted. If the key does not exist, the exit
code is 1.

With --prefix, it deletes all keys that begin with KEY, in batches of 1000. Each batch is atomic,
but other clients may see the remaining keys between batches.`, cobra.ExactArgs(1),
		func(ctx context.Context, o *operator, db *client.DB, args []string) error {
			if !prefix {
				if _, err := db.Delete(ctx, args[0]); err != nil {
					return err
				}
				_, err := fmt.Fprintln(o.out, 1)
				return err
			}
			deleted := uint64(0)
			for more := true; more; {
				done, err := db.Transact(ctx, api.TransactionRequest{Then: []api.Operation{{DeletePrefix: &args[0], Limit: 1000}}})
				if err != nil {
					fmt.Fprintln(o.out, deleted)
					return err
				}
				deleted += done.Results[0].Deleted
				more = done.Results[0].More
			}
			_, err := fmt.Fprintln(o.out, deleted)
			return err
		})
	c.Flags().BoolVar(&prefix, "prefix", false, "delete all keys that begin with KEY")
	return c
}

func newList() *cobra.Command {
	var r client.Range
	var whole, names bool
	var consistency string
	c := keyCommand("list [PREFIX]", "List keys", `list prints the keys that begin with PREFIX, or all keys, with their revisions and values at a single
point in time. Strings with unprintable characters are quoted. With --consistency stale, the first
reachable node responds from its local state, even without a quorum.`, cobra.MaximumNArgs(1),
		func(ctx context.Context, o *operator, db *client.DB, args []string) error {
			if err := ranged(&r, args); err != nil {
				return err
			}
			w := tabwriter.NewWriter(o.out, 0, 0, 2, ' ', 0)
			if !whole && !names {
				fmt.Fprintln(w, "KEY\tREVISION\tVALUE")
			}
			lines := jsonLines(o.out)
			all := db.Keys(ctx, r)
			switch consistency {
			case "linearizable":
			case "stale":
				all = o.staleKeys(ctx, r)
			default:
				return fmt.Errorf("--consistency: %q is not linearizable or stale", consistency)
			}
			for one, err := range all {
				switch {
				case err != nil:
					return errors.Join(w.Flush(), err)
				case whole:
					err = lines.Encode(one)
				case names:
					_, err = fmt.Fprintln(o.out, shown(one.Key))
				default:
					_, err = fmt.Fprintf(w, "%s\t%d\t%s\n", shown(one.Key), one.Revision, shown(one.Value))
				}
				if err != nil {
					return err
				}
			}
			return w.Flush()
		})
	c.Flags().StringVar(&r.From, "from", "", "first key of a range, instead of PREFIX")
	c.Flags().StringVar(&r.To, "to", "", "exclusive end of a range, instead of PREFIX")
	c.Flags().BoolVar(&whole, "json", false, "print a JSON object for each key")
	c.Flags().BoolVar(&names, "keys", false, "print only the keys")
	c.Flags().StringVar(&consistency, "consistency", "linearizable", "linearizable or stale")
	c.MarkFlagsMutuallyExclusive("json", "keys")
	return c
}

// ranged sets the range's prefix from the optional argument.
func ranged(r *client.Range, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if r.From != "" || r.To != "" {
		return errors.New("give either PREFIX, or --from and --to")
	}
	r.Prefix = args[0]
	return nil
}

func newWatch() *cobra.Command {
	var r client.Range
	var after uint64
	var whole bool
	var c *cobra.Command
	c = keyCommand("watch [PREFIX]", "Print changes to keys as they happen", `watch prints each change to the keys that begin with PREFIX, or to all keys, until it is interrupted.
Each line has the revision, operation, key and value. Without --after, it starts at the current
revision. If no node still has the changes since --after, the exit code is 1.`, cobra.MaximumNArgs(1),
		func(ctx context.Context, o *operator, db *client.DB, args []string) error {
			if err := ranged(&r, args); err != nil {
				return err
			}
			if !c.Flags().Changed("after") {
				// any key would do, but the client may not be allowed to read others
				now, err := db.Get(ctx, cmp.Or(r.Prefix, r.From, "now"))
				if err != nil {
					return err
				}
				after = now.Index
			}
			lines := jsonLines(o.out)
			for change, err := range db.Watch(o.told, r, after) {
				switch {
				case o.told.Err() != nil:
					return nil
				case err != nil:
					return err
				case whole:
					err = lines.Encode(change)
				case change.Deleted:
					_, err = fmt.Fprintf(o.out, "%d delete %s\n", change.Revision, shown(change.Key))
				default:
					_, err = fmt.Fprintf(o.out, "%d put %s %s\n", change.Revision, shown(change.Key), shown(change.Value))
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	c.Flags().StringVar(&r.From, "from", "", "first key of a range, instead of PREFIX")
	c.Flags().StringVar(&r.To, "to", "", "exclusive end of a range, instead of PREFIX")
	c.Flags().Uint64Var(&after, "after", 0, "also print the changes made after this revision")
	c.Flags().BoolVar(&whole, "json", false, "print a JSON object for each change")
	return c
}

func newTxn() *cobra.Command {
	return keyCommand("txn [FILE]", "Run an atomic transaction on several keys", `txn reads a JSON transaction from FILE or standard input, and prints the result as JSON:

  {"if":   [{"key":"a","revision":17}],
   "then": [{"put":"a","value":"1"}, {"delete":"b"}],
   "else": [{"get":"a"}]}

docs/node/api.md lists all conditions and operations. If the conditions do not hold, the exit code
is 0 and "succeeded" is false.`, cobra.MaximumNArgs(1),
		func(ctx context.Context, o *operator, db *client.DB, args []string) error {
			in := o.in
			if len(args) > 0 && args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return failure{err}
				}
				defer f.Close()
				in = f
			}
			content, err := readAll(in)
			if err != nil {
				return err
			}
			var t api.TransactionRequest
			if err := api.Decode([]byte(content), &t); err != nil {
				return fmt.Errorf("invalid transaction: %w", err)
			}
			if t.InSession != (api.InSession{}) {
				return errors.New("omit session, sequence and acked: the command sets them itself")
			}
			done, err := db.Transact(ctx, t)
			if err != nil {
				return err
			}
			return printJSON(o.out, done)
		})
}

// printStatuses prints a status line for each member.
func printStatuses(ctx context.Context, o *operator) error {
	soon, cancel := context.WithTimeout(ctx, askedFor)
	members, err := o.members(soon)
	cancel()
	if err != nil { // without a leader, fall back to any node's configuration
		var problem error
		if members, _, problem = first(ctx, o, o.client.Configuration); problem != nil || len(members.Members()) == 0 {
			return err
		}
	}
	w := tabwriter.NewWriter(o.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "MEMBER\tROLE\tTERM\tAPPLIED\tLEADER\tVERSION\tWAITS FOR")
	all, answers := members.Members(), o.statuses(ctx, members)
	silent, survives := 0, ""
	for i, id := range all {
		a := answers[i]
		if a.err != nil {
			silent++
			fmt.Fprintf(w, "%s\tdoes not respond: %v\n", id, a.err)
			continue
		}
		s := a.status
		survives = cmp.Or(survives, survival(s))
		if s.Waiting == "" && s.Disk != nil && s.Disk.Low {
			s.Waiting = fmt.Sprintf("free disk space: only %d MB left", s.Disk.Free/1_000_000)
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\t%s\t%s\n", id, s.Role, s.Term, s.Applied, s.Leader, s.Version, s.Waiting)
	}
	fmt.Fprint(w, survives)
	if err := w.Flush(); err != nil {
		return err
	}
	if silent > 0 {
		return failure{fmt.Errorf("%d of %d members do not respond", silent, len(all))}
	}
	return nil
}

// answered is the result of a status request to a member.
type answered struct {
	status api.Status
	err    error
}

// statuses queries all members concurrently, and returns the results in the order of c.Members.
func (o *operator) statuses(ctx context.Context, c api.Configuration) []answered {
	all := make([]answered, len(c.Members()))
	var asking sync.WaitGroup
	for i, id := range c.Members() {
		asking.Go(func() { all[i].status, all[i].err = o.statusOf(ctx, string(id), c.Addresses[id]) })
	}
	asking.Wait()
	return all
}

// statusOf queries a member's status at its address in the configuration.
func (o *operator) statusOf(ctx context.Context, id, address string) (api.Status, error) {
	if !slices.Contains(o.client.Nodes(), id) {
		place, err := splitPlace(address, defaultPorts)
		if err != nil {
			return api.Status{}, fmt.Errorf("no address is known: %w", err)
		}
		if err := o.client.Learn(id, o.scheme+place.httpAddress()); err != nil {
			return api.Status{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return o.client.Status(ctx, id)
}
