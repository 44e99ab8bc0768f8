package nemesis

import (
	"context"

	"coup/nemesis/script"
)

// A primitive carries out one form of step. An error means that the step was impossible, or has given up. A step does
// nothing to a node that is already as the step would leave it, so any part of a script can be played.
type primitive struct {
	take func(p *player, ctx context.Context, s selected) error
	// disturbs means that the step changes the cluster, so that it could cure a hang.
	disturbs bool
	needs    []Ability
}

// primitives has an entry for each of script.Forms.
var primitives = map[script.Form]primitive{
	script.Choose:    {(*player).nothing, false, nil},
	script.Isolate:   {(*player).isolate, true, []Ability{ToCut}},
	script.Partition: {(*player).partition, true, []Ability{ToCut}},
	script.Cut:       {(*player).cut, true, []Ability{ToCut}},
	script.Drop:      {(*player).drop, true, []Ability{ToCut}},
	script.DropTo:    {(*player).dropTo, true, []Ability{ToCut}},
	script.Separate:  {(*player).separate, true, []Ability{ToCut}},
	script.Elect:     {(*player).elect, true, []Ability{ToCut, toReportLeader}},
	script.HealAll:   {(*player).reconnect, true, nil},
	script.Heal:      {(*player).reconnect, true, nil},

	script.StopClients:  {(*player).stopClients, false, []Ability{toWait}},
	script.StartClients: {(*player).resumeLoad, false, nil},
	script.SetLoad:      {(*player).setLoad, false, nil},
	script.Flood:        {(*player).flood, false, []Ability{toWait}},
	script.Fill:         {(*player).fill, false, []Ability{toWait}},
	script.WriteLarge:   {(*player).writeLarge, false, []Ability{toWait}},

	script.Crash:       {(*player).crash, true, []Ability{toRestart}},
	script.Start:       {(*player).restart, true, nil},
	script.Pause:       {(*player).pause, true, []Ability{ToFreeze}},
	script.Resume:      {(*player).unpause, true, nil},
	script.CrashAt:     {(*player).arm, true, []Ability{toRestart, toSeeCalls, toWait}},
	script.CrashAgain:  {(*player).nothing, false, nil}, // the step before it has armed the node
	script.CrashSynced: {(*player).crashSynced, true, []Ability{toRestart, toSeeCalls, toWait}},
	script.StallAt:     {(*player).arm, true, []Ability{toSeeCalls, toWait}},

	script.ShiftClock: {(*player).shiftClock, true, []Ability{toSkewClocks}},
	script.ScaleClock: {(*player).scaleClock, true, []Ability{toSkewClocks}},
	script.SlowSyncs:  {(*player).slowSyncs, true, []Ability{toSlowDisks}},
	script.Repair:     {(*player).repair, true, nil},

	script.Remove:   {(*player).remove, true, []Ability{toRemoveMember}},
	script.Add:      {(*player).add, true, []Ability{toRemoveMember}},
	script.Transfer: {(*player).transfer, true, []Ability{toTransferLeadership}},

	script.Hold:          {(*player).hold, true, []Ability{toIntercept}},
	script.HoldTransfer:  {(*player).holdTransfer, true, []Ability{toIntercept}},
	script.LoseResponses: {(*player).loseResponses, true, []Ability{toIntercept}},
	script.Release:       {(*player).release, true, nil},

	script.Maintain:        {(*player).maintain, true, []Ability{toWait}},
	script.StopMaintenance: {(*player).stopMaintenance, false, nil},

	script.Wait:           {(*player).wait, false, nil},
	script.WaitBetween:    {(*player).wait, false, nil}, // see player.drawn
	script.At:             {(*player).at, false, nil},
	script.AwaitLeader:    {(*player).awaitOtherLeader, false, []Ability{toReportLeader}},
	script.AwaitLeads:     {(*player).awaitLeads, false, []Ability{toReportLeader}},
	script.AwaitCatchUp:   {(*player).awaitCatchUp, false, nil},
	script.AwaitTimeout:   {(*player).awaitTimeout, false, []Ability{toReportLeader}},
	script.AwaitResponse:  {(*player).awaitResponse, false, nil},
	script.AwaitSnapshots: {(*player).awaitSnapshots, false, []Ability{toSeeCalls, toWait}},
	script.AwaitWrites:    {(*player).awaitWrites, false, nil},
	script.AwaitHit:       {(*player).awaitHit, false, nil},

	script.RequireWrite:   {(*player).requireWrite, false, []Ability{toWait}},
	script.RequireCatchUp: {(*player).requireCatchUp, false, []Ability{toWait, toReportLeader}},
}

func (*player) nothing(context.Context, selected) error { return nil }
