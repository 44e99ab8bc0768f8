package main

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

const (
	maintained = "maintained"
	noVersions = "they have no old versions"
	noRemovals = "they remove no entries"
)

// versioned are the stores for the workloads mvcc and retention. Each bug affects every request that it can, so that
// even a slow run shows it.
var versioned = []guarantee{
	{maintained, "is correct but slow, refuses or delays some maintenance, and compacts by itself", record.Pass,
		kills + "," + cuts, "mvcc retention", noVersions},
	{"compacts-unasked", "compacts by itself without declaring it", record.Violation, cuts, "mvcc", noVersions},
	{"denies-the-present", "refuses its latest revisions as being in the future", record.Violation, cuts, "mvcc",
		noVersions},
	{"reads-the-latest", "ignores the revision of a read", record.Violation, cuts, "mvcc", noVersions},
	{"writes-when-refused", "applies the write of a transaction whose read it refuses", record.Violation, cuts, "mvcc",
		noVersions},
	{"hides-deletions", "omits deletions from watches", record.Violation, cuts, "mvcc", noVersions},
	{"skips-compacted", "continues a compacted watch at the floor", record.Violation, cuts, "mvcc", noVersions},
	{"overflows", "drops a change from each watch of a stream after the 100th", record.Violation, cuts, "mvcc",
		noVersions},
	{"starts-early", "sends a current change to a watch of a future revision", record.Violation, cuts, "mvcc",
		noVersions},
	{"announces-the-past", "reports progress to a watch that has not started", record.Violation, cuts, "mvcc",
		noVersions},
	{"announces-first", "reports progress before the changes that it covers", record.Violation, cuts, "mvcc",
		noVersions},
	{"empty-streams", "sends nothing to the watches of a stream", record.Unavailable, cuts, "mvcc", noVersions},
	{"one-has-empty-streams", "sends nothing to the watches of a stream on one node", record.Unavailable, cuts, "mvcc",
		noVersions},
	{"refuses-watches", "refuses a watch of old changes as compacted", record.Violation, cuts, "mvcc", noVersions},
	{"deletes-silently", "reports half of its deletes as having changed nothing", record.Violation, cuts, "mvcc",
		noVersions},
	{"loses-old-versions", "fails every read of a replaced version", record.Unavailable, cuts, "mvcc", noVersions},
	{"trims-one-more", "also removes the entry at which it trims", record.Violation, cuts, "retention", noRemovals},
	{"purges-all-logs", "purges every log instead of one", record.Violation, cuts, "retention", noRemovals},
	{"ignores-purges", "acknowledges a purge without applying it", record.Violation, cuts, "retention", noRemovals},
}

// versionOperations returns what the client declares for these workloads.
func versionOperations(lie string) []string {
	words := []string{"read-at", "read-at-and-write", "watch-stream", workload.WatchProgress, workload.ManyWatches,
		"trim", "purge"}
	if lie == maintained || lie == "skips-compacted" {
		return append(words, workload.AutoCompact)
	}
	return words
}

// MaintenanceOperations implements systems.MaintenanceProvider.
func (system) MaintenanceOperations() []systems.Maintenance {
	return []systems.Maintenance{{Name: "compact", Operation: history.Compact, Workloads: []string{"mvcc"}}}
}

// latency returns how long a request takes to reach the store. A stream then finds the changes made in the meantime.
func latency(lie string, op workload.Op) (d time.Duration) {
	if lie == maintained {
		d = 30 * time.Millisecond
	}
	if op.F == history.WatchStream {
		request, _ := history.ParseStreamRequest(op.Value)
		d += request.Duration
	}
	return d
}

// keptRevisions is how many revisions a store keeps if it compacts by itself.
const keptRevisions = 60

// maintain executes a compaction, a trim or a purge. Only the position in the log decides what the store maintained
// does with it, so that a restart repeats the decision.
func (s *store) maintain(done *history.Event) {
	switch position := len(s.log); {
	case s.lie == maintained && position%4 == 0:
		done.Type, done.Error = history.Fail, "busy"
	case s.lie == maintained && position%4 == 1:
		done.Type, done.Error = history.Info, "queued"
		s.queued[position+keptRevisions] = *done
	default:
		s.remove(*done)
	}
}

func (s *store) remove(e history.Event) {
	below, _ := history.RevisionArgument(e.Value)
	if s.lie == "trims-one-more" {
		below++
	}
	switch {
	case e.F == history.Compact:
		s.floor = max(s.floor, below)
	case e.F == history.Trim:
		s.changes[e.Key] = slices.DeleteFunc(s.changes[e.Key], func(c change) bool { return int64(c.revision) < below })
	case s.lie == "purges-all-logs":
		clear(s.changes)
	case s.lie != "ignores-purges":
		delete(s.changes, e.Key)
	}
}

// versions executes an operation of the workloads mvcc and retention.
func (s *store) versions(e entry, done *history.Event) {
	if queued, due := s.queued[len(s.log)]; due {
		delete(s.queued, len(s.log))
		s.remove(queued)
	}
	if s.lie == maintained || s.lie == "compacts-unasked" || s.lie == "skips-compacted" {
		s.floor = max(s.floor, int64(len(s.log)-keptRevisions))
	}
	switch {
	case done.F == history.Compact || done.F == history.Trim || done.F == history.Purge:
		s.maintain(done)
	case done.F == history.Read && e.Workload == "retention":
		done.Value, done.Revision = history.ListOf(s.changesFrom(done.Key, 0)...), s.positions[done.Key]
	case done.F == history.WatchStream:
		request, _ := history.ParseStreamRequest(done.Value)
		if s.lie == "refuses-watches" && request.Starts[0] < int64(len(s.log)-keptRevisions) {
			done.Type, done.Error = history.Fail, history.ErrorCompacted
			return
		}
		var results []history.Value
		for i := range request.Starts {
			messages := s.messages(done.Key, request, i)
			if s.lie == "one-has-empty-streams" && e.Node == "n3" {
				messages = nil
			}
			results = append(results, history.ListOf(messages...))
		}
		done.Value = history.ListOf(results...)
	case done.F == history.ReadAt:
		s.readAt(done, int64(len(s.log)))
	case done.F == history.ReadAtAndWrite:
		_, written := history.RevisionArgument(done.Value)
		if s.readAt(done, int64(len(s.log)-1)); done.Type == history.OK || s.lie == "writes-when-refused" {
			done.Revision = uint64(len(s.log))
			s.changes[done.Key] = append(s.changes[done.Key], change{done.Revision, written, e.At})
		}
	default:
		if s.register(e, done); s.lie == "deletes-silently" && done.F == history.Delete && len(s.log)%2 == 0 {
			done.Revision = 0
		}
		if done.F == history.Publish {
			s.positions[done.Key] = done.Revision
		}
	}
}

func (s *store) readAt(done *history.Event, latest int64) {
	switch revision, _ := history.RevisionArgument(done.Value); {
	case revision < s.floor:
		done.Type, done.Error = history.Fail, history.ErrorCompacted
	case revision > latest, s.lie == "denies-the-present" && revision > latest-5:
		done.Type, done.Error = history.Fail, history.ErrorFuture
	case s.lie == "loses-old-versions" &&
		slices.ContainsFunc(s.changes[done.Key], func(c change) bool { return int64(c.revision) > revision }):
		done.Type, done.Error = history.Fail, "internal error"
	default:
		done.Value = nil
		for _, c := range s.changes[done.Key] {
			if int64(c.revision) <= revision || s.lie == "reads-the-latest" {
				done.Value = c.value
			}
		}
	}
}

func (s *store) changesFrom(key string, start int64) (all []history.Value) {
	for _, c := range s.changes[key] {
		if int64(c.revision) >= start && (c.value != nil || s.lie != "hides-deletions") {
			all = append(all, history.ListOf(history.Int(c.revision), c.value))
		}
	}
	return all
}

// messages returns what the watch with index i receives.
func (s *store) messages(key string, request history.StreamRequest, i int) []history.Value {
	start, latest := request.Starts[i], int64(len(s.log))
	switch {
	case s.lie == "empty-streams":
		return nil
	case s.lie == "skips-compacted":
		start = max(start, s.floor)
	case s.lie == "starts-early" && start > latest:
		start = latest - keptRevisions
	case start < s.floor:
		return []history.Value{history.ListOf(history.MessageCompacted, history.Int(s.floor))}
	}
	all := s.changesFrom(key, start)
	if s.lie == "overflows" && i >= 100 && len(all) > 0 {
		all = all[1:]
	}
	switch progress := history.Value(history.ListOf(history.MessageProgress, history.Int(latest))); {
	case !request.Progress, request.Starts[i] > latest && s.lie != "announces-the-past":
		return all
	case s.lie == "announces-first":
		return slices.Insert(all, 0, progress)
	default:
		return append(all, progress)
	}
}
