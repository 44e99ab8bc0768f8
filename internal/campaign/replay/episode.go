package replay

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// Hits returns the crash point hits of a recorded fault, in order.
func Hits(p nemesis.Planned) []*nemesis.CrashPoint {
	if p.CrashHits == nil {
		return nil
	}
	return append(p.CrashHits.Install.Hits(), p.CrashHits.Recovery.Hits()...)
}

// AtFirstStart reports whether a recorded fault acted on a cluster that was starting on empty disks.
func AtFirstStart(p nemesis.Planned) bool {
	return p.CrashHits != nil && p.CrashHits.Install.AtFirstStart()
}

// IsScript reports whether an entry belongs to the fault that plays a user's script, and has its steps.
func IsScript(p nemesis.Planned) bool {
	fault, _ := catalogue.Find(p.Fault)
	return player.ScriptOf(fault) != nil && p.Script != ""
}

// Episodes splits a schedule into groups of faults between which the cluster had no time to recover: a fault, its
// follow-ups, and the faults that overlap them.
func Episodes(faults []nemesis.Planned) (episodes [][]nemesis.Planned) {
	var healed time.Duration
	for i, p := range faults {
		if i == 0 || p.Follows != faults[i-1].ID && p.At >= healed || AtFirstStart(p) || AtFirstStart(faults[i-1]) {
			episodes, healed = append(episodes, nil), p.HealAt
		}
		last := len(episodes) - 1
		episodes[last], healed = append(episodes[last], p), max(healed, p.HealAt)
	}
	return episodes
}

// maxSuspectEpisodes limits how thinly the time of a replay is spread.
const maxSuspectEpisodes = 3

// SuspectEpisodes returns the episodes of the suspects, most likely first. The latest episodes fill up the list, since
// most failures show soon after their cause.
func SuspectEpisodes(faults []nemesis.Planned, suspects []int) (chosen [][]nemesis.Planned) {
	episodes := Episodes(faults)
	take := func(i int) {
		if i >= 0 && len(chosen) < maxSuspectEpisodes {
			chosen = append(chosen, episodes[i])
			episodes = slices.Delete(episodes, i, i+1)
		}
	}
	for _, id := range suspects {
		take(slices.IndexFunc(episodes, func(episode []nemesis.Planned) bool {
			return slices.ContainsFunc(episode, func(p nemesis.Planned) bool { return p.ID == id })
		}))
	}
	for range maxSuspectEpisodes {
		take(len(episodes) - 1)
	}
	return chosen
}

// Span returns the time from the injection of the first fault until all are healed. It omits the first start.
func Span(faults []nemesis.Planned) time.Duration {
	faults = slices.DeleteFunc(slices.Clone(faults), AtFirstStart)
	var span time.Duration
	for _, p := range faults {
		span = max(span, p.HealAt-faults[0].At)
	}
	return span
}
