//go:build linux

package packet

import (
	"errors"
	"fmt"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Clear removes all rules and qdiscs that agents have installed in the network namespace of the calling OS thread, and
// nothing else.
func Clear() error {
	failures := []error{clearTables()}
	links, err := netlink.LinkList()
	failures = append(failures, err)
	for _, l := range links {
		queues, err := netlink.QdiscList(l)
		failures = append(failures, err)
		for _, q := range queues {
			if q.Attrs().Handle == netlink.MakeHandle(root, 0) {
				failures = append(failures, netlink.QdiscDel(q))
			}
		}
	}
	return errors.Join(failures...)
}

func clearTables() error {
	conn := new(nftables.Conn)
	tables, err := conn.ListTables()
	if errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.EINVAL) {
		return nil // the kernel lacks nfnetlink, or nf_tables
	}
	if err != nil {
		return fmt.Errorf("list the tables of nf_tables: %w", err)
	}
	for _, t := range tables {
		if t.Name == tableName {
			conn.DelTable(t)
		}
	}
	return conn.Flush()
}
