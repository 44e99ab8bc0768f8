package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster/relay"
	"coup/docker/agent"
	"coup/internal/process"
)

// A diskServer serves the volumes of a run's nodes, injects disk faults, and discards unsynced data when a container is
// killed. It is a child process with coup's own privileges or, with Environment.DiskHelper, a privileged container.
type diskServer struct {
	*assistant
	child     *exec.Cmd // nil for a container
	seesSyncs bool      // sync(2) and syncfs(2) work
	pid       cachedPID
}

// fuse is the path of the FUSE device.
const fuse = "/dev/fuse"

// checkLocalDisks returns an error if a child process certainly cannot serve the daemon's volumes. Only a trial shows
// that it can.
func checkLocalDisks(c *client.Client) error {
	if !strings.HasPrefix(c.DaemonHost(), "unix://") {
		return errRemoteDaemon
	}
	return checkMountPrivilege()
}

// servesDisks reports whether containers that the run creates get coup's file system.
func (r *run) servesDisks(ctx context.Context) bool {
	if r.environment.DiskHelper {
		return true
	}
	return checkLocalDisks(r.client) == nil && r.environment.require(ctx, disks) == nil
}

// startDiskServer starts the run's disk server. labels are for its container, if it has one.
func (r *run) startDiskServer(ctx context.Context, labels map[string]string) error {
	about, err := r.client.Info(ctx, client.InfoOptions{})
	if err != nil {
		return fmt.Errorf("docker: find the Docker daemon's volumes: %w", err)
	}
	root := path.Join(about.Info.DockerRootDir, "volumes")
	if r.environment.DiskHelper {
		return r.startDiskHelper(ctx, root, labels)
	}
	return r.startDiskProcess(ctx, root)
}

// startDiskHelper starts a container that has nearly full root privileges on the Docker host.
func (r *run) startDiskHelper(ctx context.Context, root string, labels map[string]string) error {
	bind := func(target string, propagation mount.Propagation) mount.Mount {
		return mount.Mount{Type: mount.TypeBind, Source: root, Target: target,
			BindOptions: &mount.BindOptions{Propagation: propagation}}
	}
	h, err := r.startAssistant(ctx, agent.Disks, container.Config{Labels: r.with(labels)}, container.HostConfig{
		UsernsMode:  "host",
		Mounts:      []mount.Mount{bind(agent.Below, "rslave"), bind(agent.Over, "rshared")},
		CapAdd:      []string{"SYS_ADMIN", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID", "MKNOD"},
		SecurityOpt: []string{"apparmor=unconfined", "label=disable"}, // the default profiles forbid mounts
		Devices: []container.DeviceMapping{
			{PathOnHost: fuse, PathInContainer: fuse, CgroupPermissions: "rw"}},
	})
	if err != nil {
		return fmt.Errorf("docker: start the disk helper: %w", err)
	}
	r.disks = &diskServer{assistant: h}
	return nil
}

// startDiskProcess starts a child process, which can still unmount its file systems if coup is killed.
func (r *run) startDiskProcess(ctx context.Context, root string) error {
	if _, err := os.Stat(root); err != nil {
		return fmt.Errorf("the Docker daemon's volumes are not visible here: %w", err)
	}
	program, err := r.environment.agentProgram()
	if err != nil {
		return err
	}
	var output process.Tail
	child := exec.Command(program, agent.Command, agent.Disks, root)
	child.Stderr = &output
	child.SysProcAttr = process.OwnGroup() // the nodes need their disks after an interrupt, too
	in, err := child.StdinPipe()
	if err != nil {
		return err
	}
	out, err := child.StdoutPipe()
	if err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return fmt.Errorf("docker: start the disk server: %w", err)
	}
	server := &diskServer{child: child}
	far, err := relay.NewTunnel(pipes{out, in})
	if err == nil {
		server.assistant = newAssistant(agent.Disks, "", far)
		err = server.agent.Order(ctx, "Ping")
	}
	if err != nil {
		server.stop()
		return fmt.Errorf("docker: start the disk server: %w: %s", err, output.String())
	}
	r.disks = server
	return nil
}

// isLocal reports whether the server is a child process. s may be nil.
func (s *diskServer) isLocal() bool { return s != nil && s.child != nil }

// stop ends the child process.
func (s *diskServer) stop() {
	_ = s.child.Process.Kill() // it may have exited
	_ = s.child.Wait()
}

// pipes are the standard output and input of a child process.
type pipes struct {
	io.ReadCloser
	io.WriteCloser
}

func (p pipes) Close() error { return errors.Join(p.WriteCloser.Close(), p.ReadCloser.Close()) }
