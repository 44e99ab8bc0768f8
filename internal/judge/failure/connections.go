package failure

import (
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/format"
)

// The causes of faults that act on single connections.
const (
	lateMessage = "late message"
	lostMessage = "lost message"
)

// mostLinks is how many pairs of senders and receivers the text of a suspect names.
const mostLinks = 4

// connectionCause returns the cause of a fault that has caught connections.
func (f *fault) connectionCause() string {
	if f.catches[0].Action == cluster.Hold {
		return lateMessage
	}
	return lostMessage
}

// connectionAction describes a fault that has caught connections, without the final period.
func (f *fault) connectionAction() string {
	name, when := f.source.Label(), format.Time(f.begun)
	if f.cause == lateMessage {
		arrived := f.links(func(c cluster.Catch) bool { return c.Late > 0 })
		after := ""
		if f.Connections.After != "" {
			after = ", after " + f.Connections.After
		}
		if arrived == "" {
			return fmt.Sprintf("Messages %s were held at %s and did not arrive%s (%s)",
				f.links(func(cluster.Catch) bool { return true }), when, after, name)
		}
		return fmt.Sprintf("Messages %s were held at %s and arrived late%s (%s)", arrived, when, after, name)
	}
	var did []string
	if links := f.links(func(c cluster.Catch) bool { return c.Action == cluster.LoseResponse }); links != "" {
		did = append(did, "requests "+links+" arrived but their responses were lost")
	}
	if links := f.links(func(c cluster.Catch) bool { return c.Action == cluster.Reset }); links != "" {
		did = append(did, "connections "+links+" were reset in mid-stream")
	}
	return fmt.Sprintf("At %s, %s (%s)", when, strings.Join(did, ", and "), name)
}

// links names the senders and receivers of some of the catches, as in "from n1 to n2 and from clients to n1".
func (f *fault) links(counts func(cluster.Catch) bool) string {
	var all []string
	for _, c := range f.catches {
		if text := "from " + c.From + " to " + c.To; counts(c) && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	if more := len(all) - mostLinks; more > 0 {
		all = append(all[:mostLinks], "on "+format.Of(more, "more link"))
	}
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return strings.Join(all[:len(all)-1], ", ") + " and " + all[len(all)-1]
}
