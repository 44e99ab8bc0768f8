package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"coup/raftnode/backup"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/renewal"
	"coup/raftnode/store"
	"coup/raftnode/wire"
)

func newBackup() *cobra.Command {
	var file string
	var stale bool
	c := command("backup --out FILE", "Write a backup of a running cluster to a file",
		`backup writes a point-in-time copy of all keys, sessions and lists to a file while the cluster keeps
running. It includes every write acknowledged before it started. You can use any node; a follower
is the least busy. "raftnode restore" creates a new cluster from the file.`, cobra.NoArgs,
		func(ctx context.Context, o *operator, _ []string) error {
			if file == "" {
				return errors.New("--out is required: give the output file")
			}
			if _, err := os.Stat(file); err == nil {
				return failure{fmt.Errorf("%s already exists: choose another file", file)}
			}
			if err := o.backup(ctx, file, stale); err != nil {
				return failure{err}
			}
			return nil
		})
	c.Flags().StringVarP(&file, "out", "o", "", "output file, which must not exist")
	c.Flags().BoolVar(&stale, "stale", false, "back up the node's local state, even without a quorum")
	return c
}

// backup writes to a temporary file, and renames it once it is complete, verified and synced. ctx limits the retries,
// but not the duration of a transfer.
func (o *operator) backup(ctx context.Context, file string, stale bool) (err error) {
	part := file + ".part"
	f, err := os.OpenFile(part, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if f.Close(); err != nil {
			os.Remove(part)
		}
	}()
	if _, _, err = repeated(ctx, o, func(_ context.Context, node string) (struct{}, error) {
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return struct{}{}, err
		}
		if err := f.Truncate(0); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, o.client.Backup(o.told, node, stale, f)
	}, func(refused *client.Error, _ string) bool { return client.Passing(refused) }); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	h, _, err := backup.Read(f, func(backup.Header, raft.Chunk) error { return nil })
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), os.Rename(part, file)); err != nil {
		return err
	}
	fmt.Fprintf(o.out, "%s contains the state of %s up to entry %d\n", file, h.Node, h.Base.Index)
	return nil
}

// newBeginning returns a command that creates the first member of a new cluster from an old cluster's data. begin does
// the work, and describes the data that the member has. The configuration passed to it has only that member, and a
// fresh cluster ID so that nodes of the old cluster are rejected.
func newBeginning(use, short, long string, begin func(data string, c raft.Configuration) (made *renewal.Renewal,
	has string, err error)) *cobra.Command {
	var data, id, advertise string
	c := &cobra.Command{Use: use, Short: short, Long: long, Args: cobra.NoArgs}
	c.Flags().StringVar(&data, "data", "", "the node's data directory")
	c.Flags().StringVar(&id, "id", "", "the node's name")
	c.Flags().StringVar(&advertise, "advertise", "", "address at which other nodes will reach this node, as HOST[:BUS[/HTTP[/GOSSIP]]]")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := fromEnvironment(cmd.Flags(), "data", "id", "advertise"); err != nil {
			return err
		}
		if err := wire.CheckNodeID(id); err != nil {
			return fmt.Errorf("--id: %w", err)
		}
		if data == "" {
			return errors.New("--data is required: give the node's data directory")
		}
		c := raft.Configuration{Voters: []raft.NodeID{raft.NodeID(id)}, Cluster: drawCluster()}
		if advertise != "" {
			place, err := parsePlace(advertise, defaultPorts)
			if err != nil {
				return fmt.Errorf("--advertise: %w", err)
			}
			c.Addresses = map[raft.NodeID]string{raft.NodeID(id): place.String()}
		}
		made, has, err := begin(data, c)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is the only member of a new cluster, with %s\n%s%s", id, has, follows(made),
			"Start it with --join. Then start the other nodes with empty directories and --join, and add them with raftnode add.\n")
		return nil
	}
	return c
}

func newRestore() *cobra.Command {
	var from string
	c := newBeginning("restore --from FILE --id ID --data NEW", "Create the first node of a new cluster from a backup",
		`restore creates the data directory for the only member of a new cluster, with all keys, sessions and
lists from a backup. The directory must be new or empty. Writes made after the backup are not
included. Surviving nodes of the old cluster ignore the new one.

Revisions restart, based on this machine's clock, above any that a cluster has issued. Watchers are
therefore told to list their keys again, and fencing tokens keep increasing, even if you restore the
same backup twice.`,
		func(data string, c raft.Configuration) (*renewal.Renewal, string, error) {
			if from == "" {
				return nil, "", errors.New("--from is required: give the backup file")
			}
			made, err := restore(from, data, c)
			if err != nil {
				return nil, "", failure{err}
			}
			return made, fmt.Sprintf("the state up to entry %d.", made.From.Index), nil
		})
	c.Flags().StringVar(&from, "from", "", "backup file to restore")
	return c
}

// follows returns a message that gives the index at which the new cluster's log continues.
func follows(r *renewal.Renewal) string {
	text := fmt.Sprintf("New entries start after index %d.\n", r.Snapshot.Index)
	if !r.Timed {
		text += "This machine's clock is behind the log. If another cluster was created from the same data, revisions may repeat: correct the clock and run this command again.\n"
	}
	return text
}

// restore reads the backup twice, so that it creates nothing from a corrupt one.
func restore(from, data string, c raft.Configuration) (r *renewal.Renewal, err error) {
	f, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if r, err = renewal.New(renewal.FromBackup(f), c, time.Now()); err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	if there, err := os.ReadDir(data); err == nil && len(there) > 0 || err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not an empty directory", data)
	}
	making := filepath.Clean(data) + ".restoring"
	switch err := os.Remove(data); {
	case errors.Is(err, syscall.EBUSY): // the directory is a mount point, and cannot be replaced
		if err := fill(data, r); err != nil {
			return nil, errors.Join(err, empty(data))
		}
		return r, nil
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return nil, err
	}
	if err := os.RemoveAll(making); err != nil {
		return nil, err
	}
	if err := fill(making, r); err != nil {
		return nil, errors.Join(err, os.RemoveAll(making))
	}
	return r, os.Rename(making, data)
}

// empty removes the contents of a directory.
func empty(dir string) (err error) {
	there, err := os.ReadDir(dir)
	for _, one := range there {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, one.Name())))
	}
	return err
}

// fill creates a store whose log starts after a snapshot, as if the node had received that snapshot.
func fill(dir string, r *renewal.Renewal) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	db, err := store.OpenPebble(dir, nil, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	c := r.Snapshot.Configuration
	if err := claim(vfs.Default, dir, c.Voters[0]); err != nil {
		return err
	}
	if err := db.Bootstrap(raft.Base{Configuration: c}); err != nil {
		return err
	}
	return r.Install(db, 0)
}

func newRecover() *cobra.Command {
	var accept bool
	c := newBeginning("recover --id ID --data DIR --accept-data-loss",
		"Create a new cluster from one surviving node after losing the majority",
		`recover makes a stopped node the only member of a new cluster, with all the data on its disk. Use it
when a majority of the voters, and therefore the quorum, is permanently lost.

DATA CAN BE LOST: acknowledged writes that this node had not received are gone. Choose the most
up-to-date survivor: in "raftnode dump", compare the term of the last entry, then "last". Writes that
were never acknowledged may take effect.

Never use recover if a majority can still come back. First stop all other survivors and empty their
data directories.

Revisions restart, based on this machine's clock, above any that a cluster has issued, so fencing
tokens keep increasing.`,
		func(data string, c raft.Configuration) (*renewal.Renewal, string, error) {
			if !accept {
				return nil, "", errors.New(
					"--accept-data-loss is required: acknowledged writes that this node had not received will be lost permanently")
			}
			made, err := recoverAlone(data, c)
			if err != nil {
				return nil, "", failure{err}
			}
			return made, fmt.Sprintf("all entries up to %d of term %d. Later entries on other nodes are lost.", made.From.Index,
				made.From.Term), nil
		})
	c.Flags().BoolVar(&accept, "accept-data-loss", false,
		"accept the loss of acknowledged writes that this node had not received")
	return c
}

// recoverAlone makes a stopped node the only member of a new cluster.
func recoverAlone(dir string, c raft.Configuration) (r *renewal.Renewal, err error) {
	if _, err := os.Stat(filepath.Join(dir, identityFile)); err != nil {
		return nil, fmt.Errorf("%s is not a node's data directory: %w", dir, err)
	}
	db, err := store.OpenPebble(dir, nil, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := claim(vfs.Default, dir, c.Voters[0]); err != nil {
		return nil, err
	}
	state, err := db.State()
	if err != nil {
		return nil, err
	}
	unfinished := filepath.Join(dir, recoveringFile)
	if err := errors.Join(os.WriteFile(unfinished, nil, 0o600), syncDir(vfs.Default, dir)); err != nil {
		return nil, err
	}
	if r, err = renewal.Recover(db, state, c, time.Now()); err != nil {
		if errors.Is(err, renewal.ErrNothing) {
			return nil, errors.Join(fmt.Errorf("%s contains no log entries", dir), os.Remove(unfinished))
		}
		return nil, fmt.Errorf("%w; run raftnode recover again", err)
	}
	return r, errors.Join(os.Remove(unfinished), syncDir(vfs.Default, dir))
}

// recoveringFile marks a directory whose recovery is in progress. After an interrupted recovery the node must not
// start, because it would reuse revisions.
const recoveringFile = "recovering"

func checkRecovered(disk vfs.FS, dir string) error {
	if _, err := disk.Stat(disk.PathJoin(dir, recoveringFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fmt.Errorf("the recovery of %s was interrupted: run raftnode recover again", dir)
}

func syncDir(disk vfs.FS, dir string) error {
	d, err := disk.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
