package failure

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"coup/checker"
	"coup/nemesis"
)

// placeholderLink is the link of a printed entry, which the user has to replace.
const placeholderLink = "https://example.com/replace-with-the-bug-report"

// distinction returns whether an entry can tell a symptom from other bugs without a rerun, and the pattern for its log.
func (s *symptom) distinction() (specific bool, log string) {
	switch d, f := s.damage, s.suspect(); {
	case s.specific:
		return true, ""
	case d.file != "":
		return true, patternOf(d.file)
	case d.origin != nil && s.role != crash:
		return true, patternOf(d.warning)
	case f == nil: // that it needs no fault was observed
		return !s.uncertain && s.role != crash && s.role != summary, ""
	case s.anomaly == lostWrite:
		for _, node := range slices.Concat(s.nodes, f.killed) {
			if files, _ := f.lostFiles(node, s); len(files) == 1 && strings.Contains(f.losses(s), files[0].Path) {
				return false, patternOf(path.Base(files[0].Path))
			}
		}
	}
	return false, ""
}

// patternOf returns a regular expression for the words of a text that do not vary between runs.
func patternOf(text string) string {
	words := word.FindAllString(mask(strings.ToValidUTF8(text[:min(len(text), longest)], ""), nil), -1)
	return strings.Join(words, ".*")
}

// HasEntry reports whether a failure can be listed without hiding other bugs: it has a crash site, a log line, a
// file or a confirmed cause. A crash in a first start or in an image is the only fault of its cluster.
func HasEntry(f checker.Failure) bool {
	return f.Specific || len(f.Suspects) > 0 && (f.Suspects[0].Confirmed || f.Checker == checker.NameCrashPoints)
}

// Entries returns the lines of TOML that list the unknown failures as known, as far as [HasEntry] allows. Each group of
// [Distinguish] has one entry, and one for each other signature that its cause led to.
func Entries(failures []checker.Failure) []string {
	var all []checker.KnownFailure
	for _, group := range Distinguish(failures) {
		var entries []checker.KnownFailure
		for _, i := range group {
			f := failures[i]
			if f.Known != "" || !HasEntry(f) {
				continue
			}
			entries = withEntry(entries, identityOf(f), f.LogPattern)
			for _, v := range f.Variants {
				if v.Cause == f.Cause && !strings.HasSuffix(v.Signature, unclassified) {
					entries = withEntry(entries, v, f.LogPattern)
				}
			}
		}
		all = append(all, entries...)
	}
	return Format(all)
}

func withEntry(entries []checker.KnownFailure, v checker.Variant, log string) []checker.KnownFailure {
	i := slices.IndexFunc(entries, func(k checker.KnownFailure) bool { return k.Signature == v.Signature && k.Log == log })
	if i < 0 {
		i, entries = len(entries), append(entries, checker.KnownFailure{Signature: v.Signature, Log: log,
			Link: placeholderLink})
	}
	if !slices.Contains(entries[i].Causes, v.Cause) {
		entries[i].Causes = append(entries[i].Causes, v.Cause)
	}
	return entries
}

// Warnings returns a sentence for each entry that is too broad, and for each cause that can never match.
func Warnings(known []checker.KnownFailure) (sentences []string) {
	for _, k := range known {
		warn := func(format string, arguments ...any) {
			sentences = append(sentences, "The known failure "+tomlString(k.Signature)+" "+fmt.Sprintf(format, arguments...))
		}
		anyCause := len(k.Causes) == 0 || slices.Contains(k.Causes, "...")
		_, detail, _ := strings.Cut(k.Signature, ": ")
		vague := detail == "" || strings.HasSuffix(detail, "...") && len(strings.Fields(detail)) < 4
		switch {
		case k.Log != "":
		case len(k.Causes) == 0 && placeless.MatchString(k.Signature):
			warn("can never match, because it names no place: add causes or log, or copy a new entry.")
		case anyCause && vague:
			warn("is too broad, and may hide other bugs: add causes or log.")
		case strings.HasPrefix(k.Signature, lostWrite) && slices.ContainsFunc(k.Causes, func(cause string) bool {
			return covers(cause, PowerLoss) || covers(cause, Kill)
		}):
			warn("is too broad to tell one loss in a crash from another: add log, such as the name of the file.")
		}
		for _, cause := range k.Causes {
			if !canBeCause(cause) {
				warn("can never match with the cause %s. A cause is the effect of a fault, such as %q or %q.", tomlString(cause),
					PowerLoss, Partition)
			}
		}
	}
	return sentences
}

// canBeCause reports whether some failure may have a cause. An unknown word may be the name of a custom fault.
func canBeCause(cause string) bool {
	effects := []string{NoFault, PowerLoss, Kill, Shutdown, Pause, Partition, DegradedNetwork, stalledDisk, lateMessage,
		lostMessage, membershipChange, wrongClock}
	if first, second, two := strings.Cut(cause, ", then "); two {
		return canBeCause(first) && canBeCause(second)
	}
	if slices.Contains(effects, cause) || strings.HasSuffix(cause, "...") || strings.HasPrefix(cause, crashPoint+" ") ||
		strings.HasPrefix(cause, PowerLoss+" damaged ") {
		return true
	}
	if f, builtIn := nemesis.Find(cause); builtIn {
		byEffect := []string{nemesis.ClassProcess, nemesis.ClassNetwork, nemesis.ClassClock, nemesis.ClassMembership}
		return f.TearsWrites() || !slices.Contains(byEffect, f.Class) && !f.Stalls()
	}
	return !strings.Contains(cause, " ") && !slices.Contains(effects, strings.ReplaceAll(strings.ToLower(cause), "-", " "))
}
