package player

import (
	"context"

	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/script"
)

// A handler carries out one form of step. An error means that the step was impossible, or has given up. A step does
// nothing to a node that is already as the step would leave it, so any part of a script can be played.
type handler struct {
	take func(p *player, ctx context.Context, s selected) error
	// disturbs means that the step changes the cluster, so that it could cure a hang.
	disturbs bool
	needs    []nemesis.Ability
}

// handlers has an entry for each of script.Forms.
var handlers = map[script.Form]handler{
	script.Choose:    {(*player).nothing, false, nil},
	script.Isolate:   {(*player).isolate, true, []nemesis.Ability{nemesis.ToCut}},
	script.Partition: {(*player).partition, true, []nemesis.Ability{nemesis.ToCut}},
	script.Cut:       {(*player).cut, true, []nemesis.Ability{nemesis.ToCut}},
	script.Drop:      {(*player).drop, true, []nemesis.Ability{nemesis.ToCut}},
	script.DropTo:    {(*player).dropTo, true, []nemesis.Ability{nemesis.ToCut}},
	script.Separate:  {(*player).separate, true, []nemesis.Ability{nemesis.ToCut}},
	script.Elect:     {(*player).elect, true, []nemesis.Ability{nemesis.ToCut, nemesis.ToReportLeader}},
	script.HealAll:   {(*player).reconnect, true, nil},
	script.Heal:      {(*player).reconnect, true, nil},

	script.StopClients:  {(*player).stopClients, false, []nemesis.Ability{nemesis.ToWait}},
	script.StartClients: {(*player).resumeLoad, false, nil},
	script.SetLoad:      {(*player).setLoad, false, nil},
	script.Flood:        {(*player).flood, false, []nemesis.Ability{nemesis.ToWait}},
	script.Fill:         {(*player).fill, false, []nemesis.Ability{nemesis.ToWait}},
	script.WriteLarge:   {(*player).writeLarge, false, []nemesis.Ability{nemesis.ToWait}},

	script.Crash:       {(*player).crash, true, []nemesis.Ability{toRestart}},
	script.Terminate:   {(*player).terminate, true, []nemesis.Ability{toRestart, nemesis.ToStop}},
	script.Start:       {(*player).restart, true, nil},
	script.Pause:       {(*player).pause, true, []nemesis.Ability{nemesis.ToFreeze}},
	script.Resume:      {(*player).unpause, true, nil},
	script.CrashAt:     {(*player).arm, true, []nemesis.Ability{toRestart, toSeeCalls, nemesis.ToWait}},
	script.CrashAgain:  {(*player).nothing, false, nil}, // the step before it has armed the node
	script.CrashSynced: {(*player).crashSynced, true, []nemesis.Ability{toRestart, toSeeCalls, nemesis.ToWait}},
	script.CrashTorn:   {(*player).crashTorn, true, []nemesis.Ability{toRestart, nemesis.ToLosePower}},
	script.StallAt:     {(*player).arm, true, []nemesis.Ability{toSeeCalls, nemesis.ToWait}},

	script.ShiftClock: {(*player).shiftClock, true, []nemesis.Ability{toSkewClocks}},
	script.ScaleClock: {(*player).scaleClock, true, []nemesis.Ability{toSkewClocks}},
	script.SlowSyncs:  {(*player).slowSyncs, true, []nemesis.Ability{toSlowDisks}},
	script.Repair:     {(*player).repair, true, nil},

	script.StartSpare:      {(*player).addSpare, true, []nemesis.Ability{toRejoin, nemesis.ToKill}},
	script.AddSpareVoter:   {(*player).addSpare, true, []nemesis.Ability{toChangeMembers, nemesis.ToKill}},
	script.AddSpareLearner: {(*player).addSpare, true, []nemesis.Ability{toChangeMembers, toHaveLearners, nemesis.ToKill}},
	script.Move:            {(*player).move, true, []nemesis.Ability{toChangeMembers, toMove, toRestart}},

	script.Remove:     {(*player).changeMember, true, []nemesis.Ability{toRejoin}},
	script.Add:        {(*player).changeMember, true, []nemesis.Ability{toRejoin}},
	script.AddLearner: {(*player).changeMember, true, []nemesis.Ability{toRejoin, toHaveLearners}},
	script.Promote:    {(*player).changeMember, true, []nemesis.Ability{toChangeMembers, toHaveLearners}},
	script.Demote:     {(*player).changeMember, true, []nemesis.Ability{toChangeMembers, toDemote}},
	script.Replace:    {(*player).changeMember, true, []nemesis.Ability{toRejoin, toReplace}},
	script.Race:       {(*player).race, true, []nemesis.Ability{toRejoin}},
	script.Transfer:   {(*player).transfer, true, []nemesis.Ability{toTransferLeadership}},

	script.Expel:       {(*player).expel, true, []nemesis.Ability{toExpel}},
	script.Readmit:     {(*player).readmit, true, nil},
	script.Wipe:        {(*player).wipe, true, nil},
	script.CopyFiles:   {(*player).copyFiles, true, []nemesis.Ability{toCopyDisks}},
	script.RevertFiles: {(*player).revertFiles, true, []nemesis.Ability{toCopyDisks}},

	script.Hold:          {(*player).hold, true, []nemesis.Ability{primitive.ToIntercept}},
	script.HoldTransfer:  {(*player).holdTransfer, true, []nemesis.Ability{primitive.ToIntercept}},
	script.LoseResponses: {(*player).loseResponses, true, []nemesis.Ability{primitive.ToIntercept}},
	script.Release:       {(*player).release, true, nil},

	script.Maintain:        {(*player).maintain, true, []nemesis.Ability{nemesis.ToWait}},
	script.MaintainEvery:   {(*player).maintainEvery, true, []nemesis.Ability{nemesis.ToWait}},
	script.Queue:           {(*player).queueCalls, true, []nemesis.Ability{nemesis.ToWait}},
	script.StopMaintenance: {(*player).stopMaintenance, false, nil},
	script.Call:            {(*player).call, true, []nemesis.Ability{nemesis.ToWait}},
	script.BeginCall:       {(*player).beginCall, true, []nemesis.Ability{nemesis.ToWait}},
	script.WaitInCall:      {(*player).waitInCall, false, nil},
	script.WaitForWork:     {(*player).waitForWork, false, nil},
	script.WaitForQuiet:    {(*player).waitForQuiet, false, nil},

	script.Wait:           {(*player).wait, false, nil},
	script.WaitBetween:    {(*player).wait, false, nil}, // see player.drawn
	script.At:             {(*player).at, false, nil},
	script.AwaitLeader:    {(*player).awaitOtherLeader, false, []nemesis.Ability{nemesis.ToReportLeader}},
	script.AwaitLeads:     {(*player).awaitLeads, false, []nemesis.Ability{nemesis.ToReportLeader}},
	script.AwaitCatchUp:   {(*player).awaitCatchUp, false, nil},
	script.AwaitTimeout:   {(*player).awaitTimeout, false, []nemesis.Ability{nemesis.ToReportLeader}},
	script.AwaitResponse:  {(*player).awaitResponse, false, nil},
	script.AwaitSnapshots: {(*player).awaitSnapshots, false, []nemesis.Ability{toSeeCalls, nemesis.ToWait}},
	script.AwaitWrites:    {(*player).awaitWrites, false, nil},
	script.AwaitHit:       {(*player).awaitHit, false, nil},

	script.RequireWrite:   {(*player).requireWrite, false, []nemesis.Ability{nemesis.ToWait}},
	script.RequireCatchUp: {(*player).requireCatchUp, false, []nemesis.Ability{nemesis.ToWait, nemesis.ToReportLeader}},
	script.RequireRemoval: {(*player).requireRemoval, false, []nemesis.Ability{nemesis.ToWait, toChangeMembers}},
}

func (*player) nothing(context.Context, selected) error { return nil }
