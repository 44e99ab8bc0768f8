package faults

import (
	"context"
	"slices"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// minAbsenceVoters is the minimum number of voters. A majority must remain without the partitioned voter and without
// the removed ones.
const minAbsenceVoters = 5

// absence fills in f so that it partitions one voter from most others while the membership changes. It then leaves that
// voter connected to just enough nodes to form a majority, by the size of the configuration that it remembers.
//
// If strange is set, those nodes are new and have replaced other voters, so the group really is a majority. Otherwise
// they are former voters that were removed and restarted with empty disks, so it is not.
func absence(strange bool, f nemesis.Fault) nemesis.Fault {
	f.Evidence = []nemesis.Evidence{nemesis.OfLinks, nemesis.OfMembers}
	f.Effect.Files = faultspec.FilesUnsynced
	f.Class, f.OnRequest, f.KeepsQuorum, f.Minimum, f.RealNodes, f.Uses = nemesis.ClassOther, true, true,
		minAbsenceVoters, true, toReformWithCuts
	if strange {
		f.Uses = append([]nemesis.Ability{nemesis.RoomFor(func(now int) int { return now + now/2 })}, f.Uses...)
	}
	f.Takes, f.Proof = nemesis.ClaimEverything, nemesis.ProbesProof+"; "+reconfig.MembersProof
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		c := s.Cluster
		a, leader, err := newVotersFault(ctx, s)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		others := nemesis.Shuffled(nemesis.Without(a.before, leader), s.Rand)
		away := others[:1]
		a.Remove = others[1 : 1+len(a.before)/2]
		company := a.Remove
		if strange {
			// Start the new nodes before the partition, because adding a node waits until all others can reach it.
			a.Add = len(a.Remove)
			if err := a.startNewNodes(ctx); err != nil {
				return a, unlessRefused(ctx, a, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: a.added}, err)
			}
			company = a.added
		}
		alone := slices.Concat(away, company)
		cut, outcome := nemesis.CutLinks(ctx, c, away, nemesis.Between(away, nemesis.Without(nemesis.IDs(c), alone...)))
		m := nemesis.Compose(c, cut, a)
		if outcome.Result != nemesis.ResultInstalled {
			return m, outcome
		}
		if outcome.Members, err = a.install(ctx); err == nil && strange {
			outcome.Links = nemesis.Between(alone, nemesis.Without(nemesis.IDs(c), alone...))
			cut.Links = outcome.Links
			outcome.Probes, err = cut.Become(ctx, outcome.Links)
		} else if err == nil {
			err = a.restartEmpty(ctx)
		}
		outcome.Targets = alone
		return m, unlessRefused(ctx, m, outcome, err)
	}
	return f
}

// toReformWithCuts lists the abilities needed to change the membership and cut links.
var toReformWithCuts = []nemesis.Ability{nemesis.ToGrow, nemesis.ToKill, nemesis.ToCut}

// restartEmpty restarts the removed nodes under their old names, with empty disks.
func (a *memberFault) restartEmpty(ctx context.Context) error {
	a.kills = true
	for _, id := range a.Remove {
		if err := a.deleteNode(ctx, id); err != nil {
			return err
		}
	}
	for _, id := range a.Remove {
		if _, err := a.nodes.Add(ctx, id); err != nil {
			return err
		}
	}
	return nil
}
