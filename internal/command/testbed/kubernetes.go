package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"coup/cluster"
	"coup/cluster/kubernetes"
	"coup/docker"
	"coup/internal/run/runner"
	"coup/internal/usage"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/file"
)

// inPods returns the environment whose nodes are the running pods of a Kubernetes cluster.
func (b *Testbed) inPods() Environment {
	return Environment{
		Name: kubernetes.Name,
		Capabilities: func(ctx context.Context) []cluster.Capability {
			b.UsePods(nil)
			return b.Pods.Capabilities(ctx, func(pods string) {
				if b.FoundPods != nil {
					b.FoundPods(pods)
				}
			})
		},
		Start:  b.Pods.Start,
		DryRun: b.Pods.DryRun,
		Clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if !b.NamesPods() {
				return nil, nil
			}
			return b.Pods.Clean(ctx, o.DryRun, o.Force)
		},
	}
}

// NamesPods reports whether any setting of the pods is given.
func (b *Testbed) NamesPods() bool { return b.Pods.Pods != cluster.Pods{} }

// UsePods fills in the settings that no flag gave from a recorded run, unless that is nil.
func (b *Testbed) UsePods(recorded *cluster.Pods) {
	p := &b.Pods.Pods
	if r := recorded; r != nil {
		*p = cluster.Pods{Context: cmp.Or(p.Context, r.Context), Namespace: cmp.Or(p.Namespace, r.Namespace),
			Labels: cmp.Or(p.Labels, r.Labels), HelperImage: cmp.Or(p.HelperImage, r.HelperImage),
			Service: cmp.Or(p.Service, r.Service), Operator: cmp.Or(p.Operator, r.Operator), Ptrace: p.Ptrace || r.Ptrace}
	}
	p.HelperImage = cmp.Or(p.HelperImage, os.Getenv(kubernetes.ImageVariable))
}

// findSystemInPods returns the system that --system names, attached to the selected pods.
func (b *Testbed) findSystemInPods(name string, containers []string, convert conversion) (systems.System, error) {
	b.UsePods(nil)
	if len(containers)+len(b.Machines.Names) > 0 || b.Containers.DiskHelper {
		return nil, errors.New("pods cannot be combined with --containers, --hosts or --disk-helper")
	}
	to := cluster.Attachment{Pods: &b.Pods.Pods}
	path, err := builtin.File(name)
	if err != nil {
		return nil, err
	}
	var s systems.System
	switch {
	case path != "":
		s, err = file.ReadAttached(path, to, convert)
	case b.Pods.Pods.Service != "":
		return nil, errors.New("only the client program of a system file can use --service")
	case b.Own != nil && name == b.Own.Name():
		s = systems.Attach(b.Own, to)
	default:
		if s, err = builtin.Find(name); err == nil {
			s = systems.Attach(s, to)
		}
	}
	if err == nil && len(s.Traits().Services) > 0 {
		return nil, fmt.Errorf("%s has auxiliary services, which coup cannot start beside pods: remove them", s.Name())
	}
	return s, err
}

// CheckPods rejects an incomplete selection of pods, before anything is asked of the cluster.
func (b *Testbed) CheckPods(environment string) error {
	if !b.NamesPods() && environment != kubernetes.Name {
		return nil
	}
	if environment != "" && environment != "auto" && environment != kubernetes.Name {
		return usage.Errorf("--env: the nodes are pods: use --env %s, not %s", kubernetes.Name, environment)
	}
	if err := kubernetes.Validate(b.Pods.Pods); err != nil {
		return usage.Wrap(err)
	}
	return nil
}

// countPods sets the number of nodes to the number of selected pods, and records the selection.
func (b *Testbed) countPods(ctx context.Context, o *runner.Options) (err error) {
	o.Pods = &b.Pods.Pods
	if b.OnlyValidate { // an earlier cell of the batch may create the pods
		return nil
	}
	if err = b.Pods.PinContext(ctx); err == nil {
		o.Nodes, err = b.Pods.Count(ctx)
	}
	if err != nil {
		return fmt.Errorf("--pods: %w. Run `coup doctor --env %s` with the same flags to see what is missing", err,
			kubernetes.Name)
	}
	return nil
}
