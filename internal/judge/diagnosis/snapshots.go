package diagnosis

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
)

// A SnapshotWatch recognizes the installation of a snapshot by its effect: a node gets past entries that it lacked and
// that the leader had discarded, and its own log begins after them. It needs every round of status requests, because
// those that differ only in their indexes are not recorded. The zero value is ready to use.
type SnapshotWatch struct {
	// Installed is true once a node has caught up from a snapshot.
	Installed bool

	last        map[string]record.Observation // the latest status of each node
	leaderFirst uint64                        // the first index of the leader's log in an earlier round
}

// Observe processes one round of status responses, and sets Restored in those that show an installation.
func (w *SnapshotWatch) Observe(round []record.Observation) {
	if w.last == nil {
		w.last = map[string]record.Observation{}
	}
	var leader record.Observation
	for i, o := range round {
		if o.Error != "" || o.FirstIndex == 0 {
			continue
		}
		before, known := w.last[o.Node]
		needed := before.LastIndex + 1
		if before.Wiped != o.Wiped {
			needed = 1
		}
		if known && w.leaderFirst > needed && o.FirstIndex > needed && o.LastIndex >= needed {
			w.Installed = true
			round[i].Restored = true
		}
		w.last[o.Node] = o
		if o.Role == roleLeader && o.Term >= leader.Term {
			leader = o
		}
	}
	if leader.FirstIndex > 0 {
		w.leaderFirst = leader.FirstIndex
	}
}

// snapshotOfNode says that the node which showed a symptom had caught up from a snapshot since the write that it
// missed, or shortly before. If the bounds of its log do not show that, it quotes what the node logged.
func snapshotOfNode(r Record, s Symptom) string {
	if len(s.Nodes) == 0 || s.Kind == record.AnomalyTwoLeaders || s.Kind == record.AnomalyFailedWrite {
		return ""
	}
	node, moment := s.Nodes[0], s.Moment()
	span := record.Span{From: moment - recent, To: moment + pollDelay}
	if missesWrite(s) {
		span.From = s.Since
	}
	var text string
	for _, o := range r.Observations {
		if o.Node == node && o.Restored && span.From <= o.Time && o.Time <= span.To {
			text = fmt.Sprintf("%s had caught up from a snapshot %s.", node, before(o.Time, moment))
		}
	}
	if text != "" || r.Log == nil {
		return text
	}
	for at, line := range r.Log(node, record.Span{From: span.From, To: moment}) {
		if words := snapshotWords.FindString(line); words != "" {
			quote := format.Shorten(strings.TrimSpace(words), 60)
			text = fmt.Sprintf("%s had logged `%s` %s.", node, quote, before(at, moment))
		}
	}
	return text
}

// snapshotWords matches the part of a log line that says that a snapshot replaced the state. It includes a negation,
// because the quote would otherwise say the opposite.
var snapshotWords = regexp.MustCompile(`(?i)(?:\b(?:fail|error|cannot|unable|not?\b|ignor|skip|reject|refus)` +
	`[\w ]{0,20})?(?:\b(?:install|restor|appl[iy])\w* [\w' ]{0,30}snapshot\b|\bsnapshot [\w ]{0,20}` +
	`(?:install|restor|appli))[\w ]{0,30}`)

// before returns text such as "37ms earlier".
func before(at, moment time.Duration) string {
	if at >= moment {
		return "at that moment"
	}
	return format.Latency(moment-at) + " earlier"
}
