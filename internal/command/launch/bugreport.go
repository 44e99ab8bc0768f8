package launch

import (
	"context"

	"coup/checker"
	"coup/internal/campaign/bugreport"
	"coup/internal/campaign/replay"
	"coup/internal/command/testbed"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/file"
)

// BugReport loads the bug report for a failure of the run in dir, with the system that the run tested. systemFile is
// empty unless that system's file has moved. warnf is told what the report will lack.
func BugReport(ctx context.Context, on *testbed.Testbed, dir, systemFile string, failure checker.Failure,
	warnf func(format string, args ...any)) (bug *bugreport.Report, err error) {
	recording, err := replay.Load(dir)
	if err != nil {
		return bug, err
	}
	var own []nemesis.Fault
	var system systems.System
	if recording.Options.Pods != nil {
		on.UsePods(recording.Options.Pods)
	}
	// Simulated nodes have no command.
	if recording.Info.Program != nil || recording.Info.Environment == testbed.Docker || on.NamesPods() {
		if systemFile, system, err = recordedSystem(on, recording, systemFile); err != nil {
			warnf("the report lacks the nodes' command: %v", err)
			system = nil
		} else {
			own = systems.Faults(system)
		}
	}
	bug, err = bugreport.Load(ctx, recording, failure, own)
	if err != nil {
		return bug, err
	}
	bug.Software = system
	if described, is := system.(*file.System); is && recording.Info.Program == nil {
		bug.Dockerfile = described.Dockerfile()
	}
	if described, is := system.(*file.System); is && recording.Info.Program != nil {
		if bug.Project = recording.Project(systemFile); len(described.Programs) > 0 {
			// The run has a copy of only the first program in the command.
			if _, err := on.PrepareProgram(ctx, system, ""); err != nil {
				warnf("the report may lack a program: %v", err)
			}
		}
	}
	return bug, nil
}
