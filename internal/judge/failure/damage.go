package failure

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A damage is evidence that a fault left a node's files in a bad state. It may stay harmless until a later restart.
type damage struct {
	origin        *fault
	node, warning string // the node's complaint
	file          string // the name of the file that both the fault and the complaint concern; may be empty
}

var damageWords = []string{"missing", "corrupt", "damaged", "torn", "mismatch", "no such file", "malformed",
	"does not exist", "is empty", "unexpected eof", "invalid", "unreadable", "bad checksum"}

// mostWarnings is the number of complaints that are considered between two faults.
const mostWarnings = 20

// warnings returns the messages in which a node complained about its data, by the fault that they followed. The key for
// the time before the first fault is nil.
func (l Logs) warnings(node string, faults []*fault) map[*fault][]string {
	found := map[*fault][]string{}
	l.eachLine(node, faults, func(line []byte, last *fault) {
		if len(found[last]) == mostWarnings {
			return
		}
		lower := string(bytes.ToLower(line))
		if slices.ContainsFunc(damageWords, func(word string) bool { return strings.Contains(lower, word) }) {
			if text := message(string(line)); !slices.Contains(found[last], text) {
				found[last] = append(found[last], text)
			}
		}
	})
	return found
}

// complaints holds the warnings of the nodes whose logs have been needed.
type complaints struct {
	logs   Logs
	faults []*fault
	byNode map[string]map[*fault][]string
}

func (c *complaints) of(node string) map[*fault][]string {
	if c.byNode[node] == nil {
		c.byNode[node] = c.logs.warnings(node, c.faults)
	}
	return c.byNode[node]
}

// routine reports whether a node logged a line after an ordinary restart, before any fault could have damaged its
// files. An example is the announcement of a check for corruption, which a first start omits.
func (c *complaints) routine(line string) bool {
	suspicious := map[string]bool{}
	for _, f := range c.faults {
		for _, node := range f.Targets {
			suspicious[node] = suspicious[node] || f.mayDamage()
			if f.restarts() && !suspicious[node] && slices.Contains(c.of(node)[f], line) {
				return true
			}
		}
	}
	return false
}

// traceDamage follows what nodes complained about after a suspected restart back to the fault that caused it.
func traceDamage(symptoms []*symptom, faults []*fault, logs Logs) {
	warnings := &complaints{logs: logs, faults: faults, byNode: map[string]map[*fault][]string{}}
	type place struct {
		suspect *fault
		node    string
		crash   *record.Crash
	}
	traced := map[place]damage{}
	for _, s := range symptoms {
		f := s.suspect()
		if f == nil || !f.restarts() || s.transient || s.isWriteSkew() {
			continue
		}
		for _, node := range f.Targets {
			if s.damage.origin != nil || s.role == crash && !slices.Contains(s.nodes, node) {
				continue
			}
			p := place{f, node, s.Anomaly.Crash}
			if _, done := traced[p]; !done {
				traced[p] = s.trace(node, faults, warnings)
			}
			s.damage = traced[p]
		}
	}
}

// trace returns the damage that a node complained about after the suspect, if there is any.
func (s *symptom) trace(node string, faults []*fault, all *complaints) (best damage) {
	warnings := all.of(node)
	restarts := slices.DeleteFunc(s.candidates(faults), func(f *fault) bool {
		return f.begun > s.suspect().begun || !f.restarts() || !slices.Contains(f.Targets, node)
	})
	if len(restarts) == 0 {
		return best
	}
	// A slow start may complain only after the next fault has begun.
	complained := func(restart int, line string) bool {
		return slices.ContainsFunc(faults, func(f *fault) bool {
			between := restart+1 < len(restarts) && restarts[restart].begun < f.begun && f.begun < restarts[restart+1].begun
			return (f == restarts[restart] || between) && slices.Contains(warnings[f], line)
		})
	}
	for _, line := range slices.Concat(warnings[s.suspect()], s.logged()) {
		if slices.Contains(warnings[nil], line) {
			continue
		}
		i := len(restarts) - 1
		for i > 0 && complained(i-1, line) { // lasting damage shows at every start
			i--
		}
		origin := restarts[i]
		if file := origin.fileIn(line, node); file != "" {
			return damage{origin, node, line, file}
		}
		if i > 0 && !origin.mayDamage() { // a node need not read a file at every start
			if file := restarts[i-1].destroyedFileIn(line, node); file != "" {
				return damage{restarts[i-1], node, line, file}
			}
		}
		if best.origin == nil && origin.mayDamage() && complained(i, line) && !all.routine(line) {
			best = damage{origin, node, line, ""}
		}
	}
	return best
}

// mayDamage reports whether the fault does more to files than a crash at a random moment.
func (f *fault) mayDamage() bool {
	damages := f.class == nemesis.ClassDisk &&
		excuses.DamageRule{Refused: true}.MayDamage(catalogue.EffectOf(f.Event).Files)
	return damages || !f.onlyDelays && (len(f.hits) > 0 || f.tears())
}

// destroyedFileIn returns the name of a file in a line that a power loss removed, emptied or tore, or "".
func (f *fault) destroyedFileIn(line, node string) string {
	if f.lost[node] == nil {
		return ""
	}
	for _, file := range f.lost[node].Files {
		lostOnlyUnsynced := file.Outcome == cluster.FileTruncated || file.Outcome == cluster.FileReverted ||
			file.Outcome == cluster.FileZeroed
		if !lostOnlyUnsynced && mentionsFile(line, file.Path) {
			return path.Base(file.Path)
		}
	}
	return ""
}

// fileIn is like destroyedFileIn, but also knows the files at whose operations the fault stopped the node.
func (f *fault) fileIn(line, node string) string {
	file := f.destroyedFileIn(line, node)
	for _, c := range slices.Backward(f.hits) {
		file = cmp.Or(file, hitFileIn(line, c))
	}
	return file
}

// hitPath returns the file of a hit, relative to the data directory, or "". For a rename, it is the new name.
func hitPath(c *nemesis.CrashPoint) string {
	if crashpoint.OpOf(c.Hit.Point) == crashpoint.Log {
		return ""
	}
	call, _, _ := strings.Cut(cmp.Or(c.Hit.Seen, c.Hit.Point), " (")
	return call[strings.LastIndex(call, " ")+1:]
}

// hitFileIn returns the name of a file that both a line and the hit of a crash point concern, or "".
func hitFileIn(line string, c *nemesis.CrashPoint) string {
	if hitPath(c) == "" {
		return ""
	}
	file := path.Base(hitPath(c))
	for _, name := range []string{file, strings.TrimSuffix(file, ".tmp"), strings.TrimSuffix(file, ".new")} {
		// A name such as "log" is also a word, and that of a directory is part of every path in it.
		if mentionsFile(line, name) && !strings.Contains(line, name+"/") &&
			(strings.Contains(name, ".") || strings.Contains(line, "/"+name)) {
			return name
		}
	}
	return ""
}

// relevantHits returns the few hits that may matter to a symptom, in order: those of a file that the node complained
// about or left incomplete, or else the last ones and the last torn write.
func (f *fault) relevantHits(s *symptom) []*nemesis.CrashPoint {
	complaint := strings.Join(append(s.logged(), s.damage.warning), "\n")
	hits := slices.DeleteFunc(slices.Clone(f.hits), func(c *nemesis.CrashPoint) bool {
		return hitFileIn(complaint, c) == "" &&
			!slices.ContainsFunc(s.incomplete, func(file incompleteFile) bool { return file.hit == c })
	})
	if len(hits) == 0 {
		hits = f.hits
	}
	last := slices.Clone(hits[max(0, len(hits)-mostHits):])
	for _, c := range hits[:len(hits)-len(last)] {
		if c.Hit.Mode == crashpoint.Torn {
			last[0] = c
		}
	}
	return last
}
