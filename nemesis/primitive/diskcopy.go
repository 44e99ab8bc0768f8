package primitive

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// A DiskCopy is a saved copy of a node's files.
type DiskCopy struct {
	disk   cluster.DiskCopier
	node   string
	digest string
}

// CopyDisk saves the files of a dead node.
func CopyDisk(ctx context.Context, disk cluster.DiskCopier, node string) (*DiskCopy, error) {
	c := &DiskCopy{disk: disk, node: node}
	var err error
	if c.digest, err = c.currentDigest(ctx); err != nil {
		return nil, err
	}
	if err := disk.Copy(ctx, node); err != nil {
		return nil, err
	}
	return c, nil
}

// PutBack replaces the files of the dead node with the copy, and verifies that they have changed. The node forgets its
// later votes and acknowledgments, so it must not be a member.
func (c *DiskCopy) PutBack(ctx context.Context) (_ *nemesis.Damage, err error) {
	d := &nemesis.Damage{What: "all files restored from an older copy", Holds: "the node's data at the time of the copy"}
	if d.Before, err = c.currentDigest(ctx); err != nil {
		return nil, err
	}
	if err = c.disk.PutBack(ctx, c.node); err != nil {
		return nil, err
	}
	switch d.After, err = c.currentDigest(ctx); {
	case err != nil:
		return nil, err
	case d.After != c.digest:
		return nil, fmt.Errorf("the disk of %s does not hold the copy", c.node)
	case d.After == d.Before:
		return nil, fmt.Errorf("the copy of %s is the same as its latest files", c.node)
	}
	return d, nil
}

// currentDigest returns the SHA-256 of the names and contents of all of the node's files.
func (c *DiskCopy) currentDigest(ctx context.Context) (string, error) {
	sizes, err := c.disk.Sizes(ctx, c.node)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		content, err := c.disk.File(ctx, c.node, name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(sum, "%q %s\n", name, DigestOf(TrimZeros(content)))
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}
