package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

//go:embed cluster.sh node.sh
var scripts embed.FS

// A cluster is a running Kubernetes cluster.
type cluster struct {
	dir  string       // holds all of its state
	stop func() error // ends it and removes dir; nil if another process started it
}

func (c cluster) path(names ...string) string { return filepath.Join(c.dir, filepath.Join(names...)) }

// startCluster builds the programs that are not cached, starts a cluster in a new directory, and waits until it can run
// pods. The cluster ends with this process at the latest.
func startCluster(ctx context.Context, dir string) (c cluster, err error) {
	if err := checkMachine(); err != nil {
		return c, err
	}
	if c.dir, err = filepath.Abs(dir); err != nil {
		return c, err
	}
	// The cluster's cgroups get the name of its directory, and are removed with it.
	if !strings.HasPrefix(filepath.Base(c.dir), "kubetest-") {
		return c, fmt.Errorf("the name of the directory %s must start with kubetest-", c.dir)
	}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		return c, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(c.dir))
		}
	}()
	if err := c.install(ctx); err != nil {
		return c, err
	}
	// In a session of its own, the script does not get a Ctrl-C that would interrupt its cleanup.
	script := exec.Command("setsid", "bash", c.path("cluster.sh"), c.dir)
	script.Stdout, script.Stderr = os.Stderr, os.Stderr
	input, err := script.StdinPipe()
	if err != nil {
		return c, err
	}
	if err := script.Start(); err != nil {
		return c, err
	}
	exited := make(chan error, 1)
	go func() { exited <- script.Wait() }()
	c.stop = func() error {
		_ = input.Close() // already closed if the script has exited
		return <-exited
	}
	for { // node.sh exits if a step takes too long
		select {
		case err := <-exited:
			return c, errors.Join(errors.New("the cluster did not start"), err)
		case <-ctx.Done():
			return c, errors.Join(ctx.Err(), c.stop())
		case <-time.After(200 * time.Millisecond):
		}
		if _, err := os.Stat(c.path("ready")); err == nil {
			return c, nil
		}
	}
}

// checkMachine returns an error that lists everything that the cluster lacks.
func checkMachine() (err error) {
	if os.Geteuid() != 0 {
		err = errors.New("the cluster needs Linux and root")
	}
	for program := range strings.FieldsSeq("containerd ctr runc gcc ip nft openssl unshare /usr/lib/cni/ptp") {
		_, missing := exec.LookPath(program)
		err = errors.Join(err, missing)
	}
	return err
}

// install puts the scripts, the programs and the image of the pods' sandbox into the cluster's directory.
func (c cluster) install(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := errors.Join(os.CopyFS(c.dir, scripts), os.Mkdir(c.path("bin"), 0o755),
		os.Symlink(self, c.path("bin", "kubetest"))); err != nil {
		return err
	}
	for _, source := range clusterPrograms() {
		program, err := build(ctx, source)
		if err == nil {
			err = os.Symlink(program, c.path("bin", source.Name))
		}
		if err != nil {
			return err
		}
	}
	pause, err := buildPause(ctx)
	if err != nil {
		return err
	}
	archive, err := programImage("coup/pause:test", "/pause", pause).archive()
	if err != nil {
		return err
	}
	return os.WriteFile(c.path("pause.tar"), archive, 0o644)
}
