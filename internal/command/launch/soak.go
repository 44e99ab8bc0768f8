package launch

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"coup/internal/campaign/soak"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/internal/results/failurerecord"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/internal/usage"
	"coup/internal/version"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/file"
)

// RotateFaults lets the windows of a soak rotate through all supported faults, not just those that fit into the first
// window. It returns the faults that every window includes, because the user named them.
func (r *Run) RotateFaults(selection catalogue.Selection) (always []string) {
	r.Selected, r.Options.Faults = r.Possible, plan.Spell(r.Possible)
	r.Skipped = slices.DeleteFunc(r.Skipped, r.didNotFit)
	for _, fault := range r.Selected {
		if selection.Named(fault) {
			always = append(always, fault.Name)
		}
	}
	return always
}

// Soak returns s with the run as its setup. It adds the faults that the soak leaves out to r.Skipped.
func (r *Run) Soak(e testbed.Environment, observer runner.Observer, s soak.Soak) soak.Soak {
	s.Setup = runner.Setup{
		Options: r.Options, Faults: r.Selected, System: r.System, Start: e.Start, Observer: observer,
		Command: r.commandLine(), Version: version.Self(), Known: r.Known, EarlierPasses: r.EarlierPasses,
	}
	s.Alive = func(status string) { process.Notify("READY=1\nWATCHDOG=1\nSTATUS=" + status) }
	if s.Resume == "" || len(r.Skipped) == 0 { // otherwise LoadSoak has restored them
		r.Skipped = append(r.Skipped, s.LeftOut()...)
	}
	s.Skipped = r.Skipped
	return s
}

// Origin returns the origin of a new soak.
func (r *Run) Origin(subject failurerecord.Subject) soak.Origin {
	origin := soak.Origin{Subject: &subject, Known: r.Known}
	if !r.System.Traits().Preexisting() {
		origin.Start, origin.Rules = r.startOf(r.Options.System), r.rulesOf(r.Options.System, r.Options.Faults)
	}
	return origin
}

// startOf returns a digest of how a system file starts a node now, or "" if name is no valid system file.
func (r *Run) startOf(name string) string {
	system, err := r.Testbed.FindRecordedSystem(name)
	scripted, ok := system.(systems.Scripted)
	if err != nil || !ok {
		return ""
	}
	description, _ := scripted.Code()
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(description)))
}

// rulesOf is like startOf, for what the system file counts as a failure, and that of an upgrade among the faults.
func (r *Run) rulesOf(name string, faults []string) string {
	system, err := r.Testbed.FindRecordedSystem(name)
	described, ok := system.(*file.System)
	if err != nil || !ok {
		return ""
	}
	t := described.Traits()
	selected, _ := catalogue.Parse(strings.Join(faults, ","), described.Faults()...) // LoadSoak reports an invalid list
	added, _ := described.UpgradeRules(runner.UpgradeTarget(selected))
	broken := slices.Concat(described.Broken, added)
	rules := fmt.Appendf(nil, "%q %q %q %q %v %v %v %v", broken, t.ExpectedErrors, systems.Consistency(system),
		described.Isolation(), systems.QueueGuarantee(system), t.Failover, t.Start, t.MaxClockOffset)
	if len(t.Witnesses) > 0 || t.QuorumLossExit != "" { // unused keys must not change a stored digest
		rules = fmt.Appendf(rules, " %q %q", t.Witnesses, t.QuorumLossExit)
	}
	if len(described.AcceptedDoubts) > 0 {
		rules = fmt.Appendf(rules, " accepted %q", described.AcceptedDoubts)
	}
	if len(t.OptionalLogs) > 0 {
		rules = fmt.Appendf(rules, " %q", t.OptionalLogs)
	}
	if limits := described.GrowthLimits(); len(limits) > 0 {
		rules = fmt.Appendf(rules, " %v", limits)
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(rules))
}

// Resumable is like [soak.Resumable], but also requires that the nodes would be started and checked as before.
func (r *Run) Resumable(dir string) error {
	info, recorded, err := soak.Recorded(dir)
	var o runner.Options
	err = cmp.Or(soak.Resumable(dir), err, plaintext.RewordJSON(json.Unmarshal(info.Options, &o)))
	if err != nil || recorded.Origin.Start == "" {
		return err
	}
	if now := r.startOf(o.System); now != "" && now != recorded.Origin.Start { // LoadSoak reports an invalid file
		return fmt.Errorf("start, environment, files or image has changed in %s, so it would test another system", o.System)
	}
	now, before := r.rulesOf(o.System, o.Faults), recorded.Origin.Rules
	if now != "" && before != "" && now != before {
		return fmt.Errorf("broken, expected_errors, witnesses, quorum_loss_exit, optional_logs, a guarantee or a "+
			"limit has changed in %s, or in the file of an upgrade: restore it, or start a new soak",
			o.System)
	}
	return nil
}

// LoadSoak adopts the settings of a soak to resume, and removes what is left of its cluster.
func (r *Run) LoadSoak(ctx context.Context, dir string) (e testbed.Environment, recorded soak.Soak, err error) {
	refuse := func(err error) error {
		return usage.Errorf("--resume: %s cannot be resumed: %w", terminal.RelativePath(dir), err)
	}
	info, recorded, err := soak.Recorded(dir)
	if err != nil {
		return e, recorded, refuse(err)
	}
	o := runner.Defaults()
	if err := plaintext.RewordJSON(json.Unmarshal(info.Options, &o)); err != nil {
		return e, recorded, refuse(err)
	}
	o.Results = r.Options.Results
	if o.Pods != nil {
		r.Testbed.UsePods(o.Pods)
		// The helpers of the killed soak would keep the pods from being used.
		if _, err := r.Testbed.Pods.Clean(ctx, false, false); err != nil {
			return e, recorded, err
		}
	}
	if err := useGivenEndpoints(r.Testbed, &o, dir); err != nil {
		return e, recorded, refuse(err)
	}
	if r.System, err = r.Testbed.FindRecordedSystem(o.System, o.Containers...); err != nil {
		return e, recorded, refuse(err)
	}
	if err := r.System.Check(o.Settings()); err != nil { // it also learns what the client supports
		return e, recorded, refuse(err)
	}
	if len(o.Faults) > 0 {
		if r.Selected, err = catalogue.Parse(strings.Join(o.Faults, ","), systems.Faults(r.System)...); err != nil {
			return e, recorded, refuse(err)
		}
	}
	if info.Program != nil {
		if o.Binary, err = soak.Program(dir, info.Program); err != nil {
			return e, recorded, refuse(err)
		}
	}
	r.Options, r.Known, r.Skipped = o, recorded.Origin.Known, recorded.Skipped
	if e, err = r.Testbed.ChooseFor(ctx, info.Environment, r.System); err != nil {
		return e, recorded, err
	}
	return e, recorded, e.RemoveLeftovers(ctx)
}
