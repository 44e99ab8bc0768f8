package player

import (
	"context"
	"regexp"
	"strings"

	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// awaitSnapshots counts the occasions on which a node makes file operations that show a snapshot.
func (p *player) awaitSnapshots(ctx context.Context, s selected) error {
	blind := toSeeCalls(p.scene.Cluster) != nil // it then waits for the whole time
	left, before := s.Count, -1
	busy := false // the previous poll saw such a call, so the next belongs to the same occasion
	return p.awaitEvent(s.Within, "no snapshot was seen", func(nemesis.Watch) bool {
		if p.rest(nemesis.ProofPause - stagePoll); blind {
			return false
		}
		report, err := p.scene.Cluster.(crashpoint.Cluster).CrashPoints(ctx, s.nodes[0], crashpoint.Request{Peek: true})
		if err != nil {
			return false
		}
		calls := 0
		for point, count := range report.Seen {
			if ShowsSnapshot(point) {
				calls += count
			}
		}
		changed := before >= 0 && calls > before
		if changed && !busy {
			left--
		}
		before, busy = calls, changed
		return left == 0
	})
}

// These match the paths in crash points, where # stands for a number.
var (
	snapshotFile = regexp.MustCompile(`(?i)snap|checkpoint|ckpt|\.rdb\b`)
	probeFile    = regexp.MustCompile(`(?i)(\b|_|perm)(test|touch|probe|lock)[^/]*$`)
	wholeLog     = regexp.MustCompile(`(?i)^[^#]*(\b|_|raft)(wal|log|journal|aof)(\.(bin|dat|db|jsonl?))?$`)
	logSegment   = regexp.MustCompile(`(?i)(wal|log|journal|seg).*#|#.*\.(wal|log|seg|aof)|(^|/)#$`)
)

// ShowsSnapshot reports whether a file operation stores a snapshot, or discards a part of the log. Files are also
// created, renamed and deleted to check permissions, to save a vote or to begin a segment of the log.
func ShowsSnapshot(point string) bool {
	name, qualifier, _ := strings.Cut(point, " (")
	path := name[strings.LastIndex(name, " ")+1:] // for a rename, the new one
	if probeFile.MatchString(path) {
		return false
	}
	switch crashpoint.OpOf(point) {
	case crashpoint.Write:
		return qualifier == "new 1st)" && snapshotFile.MatchString(path)
	case crashpoint.Rename:
		return snapshotFile.MatchString(path) || wholeLog.MatchString(path)
	case crashpoint.Unlink:
		return logSegment.MatchString(path) && !strings.HasSuffix(path, ".tmp")
	}
	return false
}
