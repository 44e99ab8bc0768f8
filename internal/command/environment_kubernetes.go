package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/kubernetes"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/file"
)

// inPods returns the environment whose nodes are the running pods of a Kubernetes cluster.
func (a *app) inPods() environment {
	return environment{
		name: kubernetes.Name,
		capabilities: func(ctx context.Context) []cluster.Capability {
			a.usePods(nil)
			return a.pods.Capabilities(ctx, func(pods string) {
				t := a.terminal(os.Stderr)
				t.Printf("%s: %s\n", kubernetes.Name, format.Readable(pods))
			})
		},
		start:  a.pods.Start,
		dryRun: a.pods.DryRun,
		clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if !a.namesPods() {
				return nil, nil
			}
			return a.pods.Clean(ctx, o.DryRun, o.Force)
		},
	}
}

// podFlags lists the flags of bindPods.
var podFlags = []string{"namespace", "pods", "context", "helper-image", "ptrace", "operator", "service"}

func (a *app) bindPods(flags *pflag.FlagSet) {
	a.bindPodAccess(flags)
	flags.StringVar(&a.pods.Pods.Service, "service", "",
		"`name` of a Service that the client program may use as well, at urls.service of each request")
}

// bindPodAccess adds the flags that find pods and put helpers into them.
func (a *app) bindPodAccess(flags *pflag.FlagSet) {
	p := &a.pods.Pods
	flags.StringVar(&p.Namespace, "namespace", "",
		"Kubernetes namespace of the pods; it needs the label "+kubernetes.OptInLabel+"="+kubernetes.OptInValue)
	flags.StringVar(&p.Labels, "pods", "", "use the running pods with these `labels` as the nodes, as in app=store")
	flags.StringVar(&p.Context, "context", "", "`name` of the kubeconfig's context (default: the current one)")
	flags.StringVar(&p.HelperImage, "helper-image", "",
		"`image` with coup at /coup, for the ephemeral containers in the pods (default: $"+kubernetes.ImageVariable+")")
	flags.BoolVar(&p.Ptrace, "ptrace", false,
		"give the ephemeral containers SYS_PTRACE, to pause and kill in pods without shareProcessNamespace")
	flags.StringVar(&p.Operator, "operator", "",
		"`namespace/labels` of the operator's pods, which the fault kill-operator may then kill")
}

// namesPods reports whether any flag of bindPods is set.
func (a *app) namesPods() bool { return a.pods.Pods != cluster.Pods{} }

// usePods fills in the settings that no flag gave from a recorded run, unless that is nil.
func (a *app) usePods(recorded *cluster.Pods) {
	p := &a.pods.Pods
	if r := recorded; r != nil {
		*p = cluster.Pods{Context: cmp.Or(p.Context, r.Context), Namespace: cmp.Or(p.Namespace, r.Namespace),
			Labels: cmp.Or(p.Labels, r.Labels), HelperImage: cmp.Or(p.HelperImage, r.HelperImage),
			Service: cmp.Or(p.Service, r.Service), Operator: cmp.Or(p.Operator, r.Operator), Ptrace: p.Ptrace || r.Ptrace}
	}
	p.HelperImage = cmp.Or(p.HelperImage, os.Getenv(kubernetes.ImageVariable))
}

// podArguments returns the flags that pass the settings of the pods on to another command.
func (a *app) podArguments() (words []string) {
	p := a.pods.Pods
	for _, flag := range [][2]string{{"context", p.Context}, {"namespace", p.Namespace}, {"pods", p.Labels},
		{"helper-image", p.HelperImage}, {"service", p.Service}, {"operator", p.Operator}} {
		if flag[1] != "" {
			words = append(words, "--"+flag[0], flag[1])
		}
	}
	if p.Ptrace {
		words = append(words, "--ptrace")
	}
	return words
}

// findSystemInPods returns the system that --system names, attached to the selected pods.
func (a *app) findSystemInPods(name string, containers []string) (systems.System, error) {
	a.usePods(nil)
	if len(containers)+len(a.machines.Names) > 0 || a.containers.DiskHelper {
		return nil, errors.New("pods cannot be combined with --containers, --hosts or --disk-helper")
	}
	to := cluster.Attachment{Pods: &a.pods.Pods}
	path, err := builtin.File(name)
	if err != nil {
		return nil, err
	}
	var s systems.System
	switch {
	case path != "":
		s, err = file.ReadAttached(path, to)
	case a.pods.Pods.Service != "":
		return nil, errors.New("only the client program of a system file can use --service")
	case a.own != nil && name == a.own.Name():
		s = systems.Attach(a.own, to)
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

// checkPodFlags rejects an incomplete selection of pods, before anything is asked of the cluster.
func (a *app) checkPodFlags(environment string) error {
	if !a.namesPods() && environment != kubernetes.Name {
		return nil
	}
	if environment != "" && environment != "auto" && environment != kubernetes.Name {
		return cli.Usagef("--env: the nodes are pods: use --env %s, not %s", kubernetes.Name, environment)
	}
	if err := kubernetes.Validate(a.pods.Pods); err != nil {
		return cli.Usage(err)
	}
	return nil
}

// countPods sets the number of nodes to the number of selected pods, and records the selection.
func (a *app) countPods(ctx context.Context, o *runner.Options) (err error) {
	o.Pods = &a.pods.Pods
	if ctx.Value(onlyChecked{}) != nil { // an earlier cell of the batch may create the pods
		return nil
	}
	if err = a.pods.PinContext(ctx); err == nil {
		o.Nodes, err = a.pods.Count(ctx)
	}
	if err != nil {
		return fmt.Errorf("--pods: %w. Run `coup doctor --env %s` with the same flags to see what is missing", err,
			kubernetes.Name)
	}
	return nil
}
