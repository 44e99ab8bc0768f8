package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/client"

	"coup/cluster"
)

// trialLifetime is how long a stored trial is used. It bounds the effect of a change that its setting does not show,
// such as a new kernel module.
const trialLifetime = time.Hour

// A storedTrial is the content of Environment.TrialFile. Only the program that wrote it uses it.
type storedTrial struct {
	Setting      string               `json:"setting"` // see trialSetting
	At           time.Time            `json:"at"`
	Capabilities []cluster.Capability `json:"capabilities"`
}

// tryUnlessStored returns the result of a trial, from e.TrialFile if that has a recent one.
func (e Environment) tryUnlessStored(ctx context.Context, program string) []cluster.Capability {
	if e.TrialFile == "" {
		return e.try(ctx, program)
	}
	setting, err := e.trialSetting(ctx, program)
	if err != nil {
		return e.try(ctx, program) // it explains the error
	}
	if found := loadTrial(e.TrialFile, setting); found != nil {
		return found
	}
	found := e.try(ctx, program)
	if ctx.Err() == nil && isRepeatable(found, checkMountPrivilege() == nil) {
		_ = storeTrial(e.TrialFile, storedTrial{setting, time.Now(), found}) // without it, the next run repeats the trial
	}
	return found
}

// trialSetting describes the program, the daemon, and this process's privileges and view of the machine.
func (e Environment) trialSetting(ctx context.Context, program string) (string, error) {
	file, err := os.Stat(program)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	c, err := dial(ctx)
	if err != nil {
		return "", err
	}
	daemon, err := c.Info(ctx, client.InfoOptions{})
	if err != nil {
		return "", err
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has this file and the namespaces
	setting := []any{e.trialKey(program), file.Size(), file.ModTime().UnixNano(), daemon.Info.ID,
		daemon.Info.ServerVersion, daemon.Info.KernelVersion, os.Geteuid(), checkMountPrivilege(), string(boot)}
	for _, kind := range []string{"mnt", "net", "user"} {
		namespace, _ := os.Readlink("/proc/self/ns/" + kind)
		setting = append(setting, namespace)
	}
	return fmt.Sprintln(setting...), nil
}

// isRepeatable reports whether another trial would find no more. A step may fail only because the machine is busy, so
// no failed step is stored, except the disk step of a process that lacks the privilege to mount.
func isRepeatable(found []cluster.Capability, mayMount bool) bool {
	mayWork := func(c cluster.Capability) bool { return !c.OK && (c.Name == clocks || c.Name == disks && mayMount) }
	return cluster.RequireCapabilities(found) == nil && !slices.ContainsFunc(found, mayWork)
}

// loadTrial returns the capabilities in a file, or nil unless it holds a recent trial in the same setting.
func loadTrial(path, setting string) []cluster.Capability {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	var stored storedTrial
	if json.Unmarshal(text, &stored) != nil || stored.Setting != setting || time.Since(stored.At).Abs() > trialLifetime {
		return nil
	}
	return stored.Capabilities
}

func storeTrial(path string, t storedTrial) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}
