package bisect

import (
	"cmp"
	"encoding/json"
	"slices"

	"coup/internal/campaign/replay"
	"coup/nemesis"
)

// A Candidate is a list of faults that may cause the failure.
type Candidate struct {
	Faults    []nemesis.Planned `json:"faults"`
	PowerLoss bool              `json:"power_loss"`     // a killed node loses its unsynced data
	Omit      []string          `json:"omit,omitempty"` // the kinds of statements that it does without

	simplified int // how many simplifications led to it
	// merged has the IDs of the recorded faults that its only script stands for. It is nil unless it has merged them.
	merged  []int
	padding int // the steps that merging has added, which do not make it a worse result
}

// Size returns the number of faults. Each crash point hit and each step of a script counts as one.
func (c Candidate) Size() (size int) {
	for _, p := range c.Faults {
		size += max(1, len(replay.Hits(p)), p.Steps().Size())
	}
	return size
}

// better reports whether c would be a better result than other. Of two with the same size, the one with the first
// suspect explains the recorded run, whereas the other may only show that there are several ways to such a failure.
func (s *Search) better(c, other Candidate) bool {
	return cmp.Or(cmp.Compare(c.Size()-c.padding, other.Size()-other.padding),
		len(s.firstSuspect(other))-len(s.firstSuspect(c)), cmp.Compare(other.simplified, c.simplified)) < 0
}

// key identifies the runs that are alike.
func (c Candidate) key() string {
	text, _ := json.Marshal(c) // plain data always encodes
	return string(text)
}

func (c Candidate) filter(keep func(i int, p nemesis.Planned) bool) Candidate {
	kept := []nemesis.Planned{}
	for i, p := range c.Faults {
		if keep(i, p) {
			kept = append(kept, p)
		}
	}
	c.Faults = kept
	return c
}

// with returns c with another fault at index i.
func (c Candidate) with(i int, p nemesis.Planned) Candidate {
	c.Faults = slices.Clone(c.Faults)
	c.Faults[i] = p
	return c
}

// guesses returns the candidates to try before any has failed, the likeliest and cheapest first: the first suspect
// with and without the rest of its episode, the other suspects, and ever longer stretches before the failure.
func (s *Search) guesses() []Candidate {
	episodes := replay.SuspectEpisodes(s.Recorded.Faults, s.Suspects)
	if len(episodes) == 0 {
		return []Candidate{s.Recorded}
	}
	all := s.suspectGuesses()
	if s.First.Latent && len(episodes) > 1 {
		all = slices.Insert(all, 0, s.only(episodes[:2]...))
	}
	for _, episode := range episodes[1:] {
		all = append(all, s.only(episode))
	}
	all = append(all, s.only(episodes...))
	recorded := replay.Episodes(s.Recorded.Faults)
	for n := 2 * len(episodes); n < len(recorded); n *= 4 {
		all = append(all, s.only(slices.Concat(episodes, recorded[len(recorded)-n:])...))
	}
	return append(all, s.only(s.Recorded.Faults), s.Recorded) // the failure may need the idle time
}

// suspectGuesses returns the first suspect with and without the rest of its episode.
func (s *Search) suspectGuesses() (all []Candidate) {
	if episodes := replay.SuspectEpisodes(s.Recorded.Faults, s.Suspects); len(episodes) > 0 {
		all = append(all, s.only(episodes[0]))
	}
	return append(all, s.firstSuspect(s.only(s.Recorded.Faults))...)
}

// firstSuspect returns the candidate that has nothing but the first suspect, if c has that fault.
func (s *Search) firstSuspect(c Candidate) []Candidate {
	c = c.filter(func(_ int, p nemesis.Planned) bool { return len(s.Suspects) > 0 && p.ID == s.Suspects[0] })
	if len(c.Faults) == 0 {
		return nil
	}
	return []Candidate{c}
}

// reductions returns the candidates that are simpler than best, the most promising first.
func (s *Search) reductions(best Candidate) (all []Candidate) {
	n := len(best.Faults)
	without := func(from, to int) Candidate {
		return best.filter(func(i int, _ nemesis.Planned) bool { return i < from || i >= to })
	}
	if all = s.firstSuspect(best); len(all) == 0 && !s.Exact { // another guess failed sooner
		all = s.suspectGuesses()
	}
	// As in delta debugging, remove halves, then quarters, and finally single faults.
	for chunk := (n + 1) / 2; chunk > 0; chunk /= 2 {
		for from := 0; from < n; from += chunk {
			all = append(all, without(from, from+chunk))
		}
	}
	if !s.Exact {
		all = slices.Concat(withoutIdleTime(best), fewerHits(best, s.First.Points), all,
			s.simplifications(best), s.omissions(best))
	}
	shorter := shorterScripts(best)
	for _, c := range shorter {
		if c.isScript() && !s.Exact { // as in Search.playing
			c.Faults[0].Brief = true
		}
	}
	all = slices.Concat(all, s.merges(best), shorter)
	return slices.DeleteFunc(all, func(c Candidate) bool { return !s.better(c, best) })
}

// withoutIdleTime returns the candidate that does not wait between episodes, if c does.
func withoutIdleTime(c Candidate) []Candidate {
	busy := c
	busy.Faults = replay.WithoutIdleTime(c.Faults)
	busy.simplified++
	if busy.key() == c.key() {
		return nil
	}
	return []Candidate{busy}
}

// fewerHits returns the candidates in which a fault with several crash point hits has fewer. Those with only
// one of the suspected points come first.
func fewerHits(c Candidate, suspected []string) (all []Candidate) {
	for i, p := range c.Faults {
		hits := replay.Hits(p)
		if len(hits) < 2 {
			continue
		}
		for _, hit := range slices.Backward(hits) {
			if slices.Contains(suspected, hit.Hit.Point) {
				all = append(all, c.with(i, withHits(p, []*nemesis.CrashPoint{hit})))
			}
		}
		// The last hit left the files that the node could not recover from, and the first led up to it.
		first, last := hits[0], hits[len(hits)-1]
		subsets := [][]*nemesis.CrashPoint{{last}, {first}, {first, last}}
		for chunk := len(hits) / 2; chunk > 0 && len(hits) > 2; chunk /= 2 {
			for from := 0; from < len(hits); from += chunk {
				subsets = append(subsets, slices.Delete(slices.Clone(hits), from, min(from+chunk, len(hits))))
			}
		}
		for _, subset := range subsets {
			all = append(all, c.with(i, withHits(p, subset)))
		}
	}
	return all
}

// withHits returns a fault that makes the given hits on one node: the first at its injection, and the others while the
// node recovers.
func withHits(p nemesis.Planned, hits []*nemesis.CrashPoint) nemesis.Planned {
	var chain *nemesis.CrashPoint
	for _, hit := range slices.Backward(hits) {
		link := *hit
		link.Also, link.Then = nil, chain
		chain = &link
	}
	p.CrashHits = &nemesis.CrashHits{Install: chain, Recovery: chain.Then}
	chain.Then = nil
	return p
}
